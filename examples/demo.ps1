#!/usr/bin/env pwsh
#Requires -Version 7.6

<#
.SYNOPSIS
    Runs a planned failover under load on a local three-node cluster.
.DESCRIPTION
    Creates a playground, shows the failover plan, and runs the failover while test clients write. The exit code is 1 if the failover
    fails, a client sees an error, or a commit is lost or duplicated. The playground is always removed at the end.
.EXAMPLE
    ./examples/demo.ps1

    Uses the installed module.
.EXAMPLE
    ./examples/demo.ps1 -Module (Get-Item ./artifacts/module/PgCluster/*/PgCluster.psd1).FullName

    Uses the module that ./build.sh pack has built.
#>
[CmdletBinding()]
param(
    # The module's name, or the path of its manifest.
    [string] $Module = 'PgCluster',

    [ValidateRange(1, 1000)]
    [int] $Writers = 16,

    # Write the result to standard output as one JSON object, and all other output to standard error.
    [switch] $Json
)

$ErrorActionPreference = 'Stop'
$ProgressPreference = 'SilentlyContinue'
Import-Module -Name $Module

function Show {
    param([Parameter(ValueFromPipeline)] $Object)

    begin { $all = @() }
    process { $all += $Object }
    end {
        $text = ($all | Out-String -Width 160).TrimEnd()
        if ($Json) { [Console]::Error.WriteLine($text) } else { $text }
    }
}

$playground = "demo-$PID"
$failed = $false
try {
    $cluster = New-PgPlayground -Name $playground
    Connect-PgCluster -ConfigFile $cluster.ConfigFile | Out-Null
    Get-PgClusterNode | Show

    'The failover plan (dry run):' | Show
    Invoke-PgFailover -WhatIf | Show

    "The failover, with $Writers clients writing:" | Show
    $report, $gap = Measure-PgWriteGap -Writers $Writers -PassThru -ScriptBlock {
        Invoke-PgFailover -Reason 'demo' -Confirm:$false
    }

    $report.Steps | Show
    $gap | Show
    Get-PgClusterNode | Show

    $failed = $report.Outcome -ne 'Succeeded' -or $gap.ClientErrors + $gap.LostCommits + $gap.DoubledCommits -gt 0
    if ($Json) {
        [ordered]@{
            client_errors   = $gap.ClientErrors
            lost_commits    = $gap.LostCommits
            doubled_commits = $gap.DoubledCommits
            write_gap_ms    = $gap.WriteGapMs
            steps           = @(
                foreach ($step in $report.Steps) {
                    [ordered]@{
                        name       = $step.Name
                        node       = $step.Node
                        elapsed_ms = $step.ElapsedSeconds * 1000
                        succeeded  = $step.Succeeded
                        detail     = $step.Detail
                    }
                }
            )
            ran_in          = "pwsh"
        } | ConvertTo-Json -Depth 4 -Compress
    }
}
finally {
    # This also runs after Ctrl+C.
    Get-PgPlayground | Where-Object Name -EQ $playground | Remove-PgPlayground -Confirm:$false
}

exit [int]$failed

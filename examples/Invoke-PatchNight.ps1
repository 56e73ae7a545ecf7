#Requires -Version 7.6
#Requires -Modules PgCluster

<#
.SYNOPSIS
    Patches clusters in waves. The clusters of a wave run in parallel, and the nodes of a cluster one at a time.
.DESCRIPTION
    A wave begins only if its clusters pass the health check. The script fails, and skips the later waves, if the work fails on a node or
    a cluster does not pass the check afterwards. Each cluster needs a file in a configuration folder; see about_PgCluster.
.EXAMPLE
    ./Invoke-PatchNight.ps1 staging, 'crm shop*' -WaitForRestart {
        ssh $_.Host 'sudo apt-get update && sudo DEBIAN_FRONTEND=noninteractive apt-get -y upgrade && sudo shutdown -r +1' 2>&1
    }
#>
[CmdletBinding(SupportsShouldProcess)]
param(
    # One item for each wave: names of clusters, or wildcards, separated by spaces.
    [Parameter(Mandatory)] [string[]] $Wave,

    # The work for one node, which is $_. It runs in another runspace, without your variables and functions.
    [Parameter(Mandatory)] [scriptblock] $ScriptBlock,

    [string] $Reason = 'patch night',
    [string[]] $ExcludeCheck = @(),
    [switch] $WaitForRestart,
    [switch] $Force
)

$ErrorActionPreference = 'Stop'

# After a failover, the agents need some seconds to restore the synchronous standbys.
function Wait-Healthy($Clusters) {
    $clock = [Diagnostics.Stopwatch]::StartNew()
    while (-not ($Clusters | Test-PgCluster -ExcludeCheck $ExcludeCheck -Quiet)) {
        if ($clock.Elapsed.TotalSeconds -gt 60) {
            $failed = $Clusters | Test-PgCluster -ExcludeCheck $ExcludeCheck -Detailed | Where-Object Status -EQ Failed
            throw "The health check fails in $(($failed.Cluster | Select-Object -Unique) -join ', ')."
        }

        Start-Sleep -Seconds 2
    }
}

# A cluster that several patterns match belongs to the first of their waves. Get-PgCluster returns each cluster once, in input order.
$planned = @()
$waves = foreach ($names in $Wave) {
    $matched = foreach ($name in -split $names) { (Get-PgCluster $name) ?? $(throw "No cluster matches '$name'.") }
    $new = @($planned + $matched | Get-PgCluster | Select-Object -Skip $planned.Count)
    $planned += $new
    @{ Clusters = $new }
}

$module, $work = (Join-Path (Get-Module PgCluster).ModuleBase PgCluster.psd1), "$ScriptBlock"
$options = @{ Reason = $Reason; WaitForRestart = $WaitForRestart; Force = $Force; WhatIf = [bool]$WhatIfPreference; Confirm = $false }
foreach ($current in $waves | Where-Object Clusters) {
    Wait-Healthy $current.Clusters
    if (-not $PSCmdlet.ShouldProcess($current.Clusters -join ', ', 'Patch') -and -not $WhatIfPreference) { return }

    # An error in one cluster must not interrupt the work on a node of another.
    $failures = [Collections.Concurrent.ConcurrentQueue[string]]::new()
    & {
        $ErrorActionPreference, $WhatIfPreference, $ConfirmPreference = 'Continue', $false, 'None'
        $current.Clusters | ForEach-Object -ThrottleLimit 16 -Parallel {
            $cluster = $_
            try {
                Import-Module $using:module -ErrorAction Stop
                $cluster | Invoke-PgMaintenance -ScriptBlock ([scriptblock]::Create($using:work)) @using:options -ErrorAction Stop
            }
            catch { ($using:failures).Enqueue("${cluster}: $_") }
        }
    }

    if ($failures.Count) { throw "The remaining waves were skipped. $($failures -join ' ')" }
    Wait-Healthy $current.Clusters
}

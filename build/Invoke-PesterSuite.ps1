<#
.SYNOPSIS
    Runs Pester files against the packed module, one after the other, and writes a line of JSON for each as soon as it is done.
#>
[CmdletBinding()]
param(
    # The *.Tests.ps1 files, joined as the paths of PATH are.
    [Parameter(Mandatory)] [string] $List,

    # Pester's manifest.
    [Parameter(Mandatory)] [string] $Pester,

    # Folder that holds the packed PgCluster; goes in front of PSModulePath, so that `Import-Module PgCluster` means that one.
    [Parameter(Mandatory)] [string] $ModulePath,

    # File to write the results to.
    [Parameter(Mandatory)] [string] $Report
)

$ErrorActionPreference = 'Stop'
$ProgressPreference = 'SilentlyContinue'
Import-Module $Pester
$env:PSModulePath = $ModulePath + [IO.Path]::PathSeparator + $env:PSModulePath

$failed = $false
foreach ($file in $List.Split([IO.Path]::PathSeparator)) {
    $configuration = New-PesterConfiguration
    $configuration.Run.Path = $file
    $configuration.Run.PassThru = $true
    $configuration.Output.Verbosity = 'Normal'
    $configuration.Output.RenderMode = 'Plaintext'
    $result = Invoke-Pester -Configuration $configuration

    # A file or block that broke outside of a test counts as a failure: none of its tests ran.

    # A session that one file leaves open would be the default cluster of the next.
    if (Get-Module PgCluster) { @(Get-PgClusterSession) | Disconnect-PgCluster }
    $broken = @($result.FailedContainers) + @($result.FailedBlocks)
    @{
        File     = [IO.Path]::GetFileName($file)
        Seconds  = $result.Duration.TotalSeconds
        Passed   = $result.PassedCount
        Failed   = $result.FailedCount + $broken.Count
        Skipped  = $result.SkippedCount + $result.InconclusiveCount
        Failures = @($result.Failed | ForEach-Object { (@($_.ExpandedPath) + $_.ErrorRecord) -join "`n" -replace '\r?\n', "`n    " }) + @($broken | ForEach-Object { "$_" })
        NotRun   = @($result.Skipped | ForEach-Object ExpandedPath)
    } | ConvertTo-Json -Compress | Add-Content -LiteralPath $Report
    $failed = $failed -or $result.Result -ne 'Passed'
}

exit [int]$failed

<#
.SYNOPSIS
    Runs one Pester file against the packed module, and writes its result as JSON.
#>
[CmdletBinding()]
param(
    [Parameter(Mandatory)] [string] $Path,
    [string[]] $Tag = @(),
    [string[]] $ExcludeTag = @(),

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

$configuration = New-PesterConfiguration
$configuration.Run.Path = $Path
$configuration.Run.PassThru = $true
$configuration.Filter.Tag = $Tag
$configuration.Filter.ExcludeTag = $ExcludeTag
$configuration.Output.Verbosity = 'Detailed'
$configuration.Output.RenderMode = 'Plaintext'

# Each step of the tour depends on the previous ones.
if ($Path -like '*Tour.Tests.ps1') { $configuration.Run.SkipRemainingOnFailure = 'Block' }
$result = Invoke-Pester -Configuration $configuration

# A file or block that failed outside of a test counts as a failure.
$broken = @($result.FailedContainers) + @($result.FailedBlocks)
@{
    Name     = [IO.Path]::GetFileNameWithoutExtension($Path)
    Passed   = $result.PassedCount
    Failed   = $result.FailedCount + $broken.Count
    Skipped  = $result.SkippedCount + $result.InconclusiveCount
    Failures = @($result.Failed | ForEach-Object { (@($_.ExpandedPath) + $_.ErrorRecord) -join "`n" -replace '\r?\n', "`n    " }) + @($broken | ForEach-Object { "$_" })
    NotRun   = @($result.Skipped | ForEach-Object { @{ Name = $_.ExpandedPath; Why = 'a prerequisite is missing' } })
} | ConvertTo-Json -Depth 3 | Set-Content -LiteralPath $Report

exit [int]($result.Result -ne 'Passed')

#Requires -Version 7.6
#Requires -Modules PgCluster

<#
.SYNOPSIS
    Writes the health checks of clusters to health.html, health.csv and health.json.
.DESCRIPTION
    Exits with 0 if every check passed or warned, and with 1 if a check failed or a cluster could not be checked.
#>
[CmdletBinding()]
param(
    # The directory for the files. Existing reports are replaced.
    [Parameter(Mandatory)] [string] $Path,

    [string[]] $Cluster = '*',
    [string[]] $ExcludeCheck = @()
)

$ErrorActionPreference = 'Stop'
$null = New-Item $Path -ItemType Directory -Force
$checks = @(
    Get-PgCluster $Cluster -ErrorAction SilentlyContinue -ErrorVariable unread |
        Test-PgCluster -Detailed -ExcludeCheck $ExcludeCheck -ErrorAction SilentlyContinue -ErrorVariable unchecked)

# A cluster that is missing from the report must not pass as healthy.
$problems = @($unread) + @($unchecked) + @(if (-not $checks) { "no cluster was checked for '$Cluster'" })
$remedy = 'check the configuration files or cluster directories in ~/.config/pgcluster; a link to a directory is enough'
$checks += $problems.ForEach{ [PgCluster.PreflightCheck]::new('Report', 'Failed', "$_", $remedy, 'PreflightFailed') }

$rows = @($checks | Select-Object Cluster, Node, Name, Status, CausedBy, Evidence, Remedy)
$rows | Export-Csv (Join-Path $Path health.csv)
ConvertTo-Json $rows -EnumsAsStrings | Set-Content (Join-Path $Path health.json)
$null = $checks | Export-PgClusterReport (Join-Path $Path health.html) -Force
exit [int]($checks.Status -contains 'Failed')

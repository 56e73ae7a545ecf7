#Requires -Version 7.6
#Requires -Modules PgCluster

<#
.SYNOPSIS
    Runs a planned failover from a scheduler and reports the outcome as an exit code.
.DESCRIPTION
    Exit codes:

    0  the failover succeeded
    2  the failover was refused; nothing was changed
    3  the failover was rolled back; the primary is unchanged
    4  the failover is incomplete and needs an operator
    5  the cluster could not be reached, or the configuration is invalid
#>
[CmdletBinding()]
param(
    # The cluster's configuration file.
    [Parameter(Mandatory)] [string] $ConfigFile,

    # The node to promote. The default is the best candidate.
    [string] $Target,

    # The reason to record in the cluster history.
    [string] $Reason = 'scheduled'
)

$ErrorActionPreference = 'Stop'
$chosen = if ($Target) { @{ Target = $Target } } else { @{} }
try {
    $report = Invoke-PgFailover -ConfigFile $ConfigFile @chosen -Reason $Reason -Confirm:$false -ErrorAction SilentlyContinue -ErrorVariable failure
}
catch {
    [Console]::Error.WriteLine("$($_.FullyQualifiedErrorId.Split(',')[0]): $_")
    exit ($_.FullyQualifiedErrorId -match '^(StoreUnavailable|NoQuorum|AccessDenied|InvalidConfiguration|NotConnected),' ? 5 : 2)
}

$report | ConvertTo-Json -Depth 4 -EnumsAsStrings
switch ($report.Outcome) {
    'Succeeded' { exit 0 }
    'RolledBack' { [Console]::Error.WriteLine("$failure"); exit 3 }
    default { [Console]::Error.WriteLine("$failure"); exit 4 }
}

#Requires -Version 7.6
#Requires -Modules PgCluster

<#
.SYNOPSIS
    Moves the primary under test writers, writes an HTML report, and moves the primary back.
.DESCRIPTION
    The drill fails if a client saw an error, a commit was lost, or writes stopped for too long. The primary then stays where it is.
#>
[CmdletBinding()]
param(
    [Parameter(Mandatory)] [string] $Cluster,

    # The HTML file. It must not exist.
    [Parameter(Mandatory)] [string] $Path,

    [double] $MaxWriteGapSeconds = 2,
    [int] $Writers = 4
)

$ErrorActionPreference = 'Stop'
$failed = Test-PgCluster -Cluster $Cluster -Detailed | Where-Object Status -EQ Failed
if ($failed) { throw "The drill did not start: $($failed[0].Evidence)" }

# The export verifies its file before the failover starts, and a failover that is rolled back is reported too.
Measure-PgWriteGap -Cluster $Cluster -Writers $Writers -PassThru -OutVariable result {
    Invoke-PgFailover -Reason 'drill' -Confirm:$false -ErrorAction Continue
} | Export-PgClusterReport $Path

$report, $clients = $result
if ($report.Outcome -ne 'Succeeded' -or $clients.ClientErrors -or $clients.LostCommits -or $clients.WriteGapMs -gt 1000 * $MaxWriteGapSeconds) {
    throw "The drill failed: $report; $clients"
}

$clock = [Diagnostics.Stopwatch]::StartNew()
while (-not (Test-PgFailover $report.OldPrimary -Cluster $Cluster -Quiet) -and $clock.Elapsed.TotalMinutes -lt 5) { Start-Sleep -Seconds 1 }
$null = Invoke-PgFailover $report.OldPrimary -Cluster $Cluster -Reason 'end of the drill' -Confirm:$false

#Requires -Version 7.6
#Requires -Modules PgCluster

<#
.SYNOPSIS
    Runs a script block for the current primary of each cluster, and again whenever a primary changes.
.DESCRIPTION
    The script ends if the script block or a watch fails. Run it as a service that restarts: it then begins with the current primaries, so
    no change is missed. The script block must therefore be safe to repeat.
.EXAMPLE
    ./Invoke-OnPrimaryChange.ps1 { Set-Content "/srv/www/$($_.Cluster).txt" "$($_.Host):$($_.Port)" }
#>
[CmdletBinding()]
param(
    # $_ has the properties Cluster, Primary, Host and Port.
    [Parameter(Mandatory)] [scriptblock] $ScriptBlock,

    [string[]] $Cluster = '*'
)

$ErrorActionPreference = 'Stop'
$PSNativeCommandUseErrorActionPreference = $true
$clusters = (Get-PgCluster $Cluster) ?? $(throw "No cluster matches '$Cluster'.")
$clusters | Watch-PgPrimary | Where-Object { $_.Primary -and $_.Kind -in 'Current', 'Changed', 'Gap' } | ForEach-Object $ScriptBlock

<#
.SYNOPSIS
    Times Test-PgCluster on twenty clusters, of which half are unreachable, and on one unreachable cluster.
.DESCRIPTION
    The reachable clusters are playgrounds with one node each. An unreachable one has addresses that accept connections and never answer.
#>
param([string] $Module = "$PSScriptRoot/../../artifacts/module/PgCluster", [int] $Clusters = 20, [int] $Rounds = 3)

$ErrorActionPreference = 'Stop'
$WarningPreference = 'SilentlyContinue'
Import-Module $Module
$env:XDG_CONFIG_HOME = (New-Item -ItemType Directory (Join-Path ([IO.Path]::GetTempPath()) "pgcluster-fleet-$PID")).FullName
$folder = New-Item -ItemType Directory "$env:XDG_CONFIG_HOME/pgcluster"
$numbers = 1..($Clusters / 2)
$playgrounds = $numbers | ForEach-Object { "fleet$PID-up$_" }

function Measure-Median([scriptblock] $Command) {
    $seconds = 1..$Rounds | ForEach-Object { (Measure-Command $Command).TotalSeconds } | Sort-Object
    $seconds[[Math]::Floor($Rounds / 2)]
}

try {
    $listeners = foreach ($number in $numbers) {
        $listener = [Net.Sockets.TcpListener]::new([ipaddress]::Loopback, 0)
        $listener.Start()
        $addresses = @{ EtcdEndpoint = "http://$($listener.LocalEndpoint)"; Node = 'pg01=127.0.0.1:2'; AgentPort = 4; HttpPort = 5 }
        $null = New-PgClusterConfig "fleet$PID-down$number" @addresses -Path "$folder/fleet$PID-down$number.toml"
        $listener
    }
    foreach ($name in $playgrounds) {
        Copy-Item (New-PgPlayground $name -Nodes 1 -EtcdMembers 1).ConfigFile "$folder/$name.toml"
    }

    $one = Measure-Median { Test-PgCluster -Cluster "fleet$PID-down1" }
    $all = Measure-Median { Test-PgCluster -Cluster "fleet$PID-*" }
    [pscustomobject]@{ Clusters = $Clusters; OneUnreachableSeconds = $one; AllSeconds = $all; Ratio = $all / $one }
}
finally {
    Remove-PgPlayground $playgrounds -Confirm:$false -ErrorAction Ignore
    $listeners | ForEach-Object Dispose
    Remove-Item $env:XDG_CONFIG_HOME -Recurse
}

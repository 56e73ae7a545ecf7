# Two sites without a witness: etcd follows a planned move, and a forced move builds a new one.
# It proves that a replaced site accepts no writes when it returns, and that an outdated cluster directory is refused.

. "$PSScriptRoot/SiteLink.ps1"

function Get-BackupSource {
    $remote | ForEach-Object { ssh $_ 'journalctl --output cat --unit pgcluster-supervise | grep -i "base backup" || true' }
}

function Use-Folder([string] $Path) {
    Get-PgClusterSession | Disconnect-PgCluster
    $null = Connect-PgCluster "$Path/cluster.toml"
}

$ConfirmPreference = 'None'
$main = 'pg01', 'pg02', 'pg03'
$remote = 'pg04', 'pg05', 'pg06'
$routes = New-SiteCluster
$seen.Added = @{ Members = Get-EtcdMember; Problems = @(Get-Problem); Sources = Get-BackupSource }

Write-Phase 'the loss of the node that streams from the primary'
bed cut pg04
Wait-Until { "$(Get-Upstream)" -match 'pg01 pg05$' } 'pg05 to replace pg04'
bed boot pg04
Wait-Healthy

# Planned moves take etcd along, so exported credentials name the wrong endpoints.
$null = Export-PgClusterCredential monitor -Path monitor
$null = Export-PgClusterCredential ann -Role Operator -Path ann
$seen.Moves = Measure-Client $routes {
    $seen.Members = foreach ($site in 'b', 'b', 'main') {
        Write-Phase "a planned move to $site"
        $reports = @(Invoke-PgFailover -Site $site -WarningVariable warnings)
        Wait-Healthy
        $seen.Reader ??= @{ Warnings = "$warnings"; Remedy = @(Test-PgCluster -Detailed -ConfigFile monitor/cluster.toml)[0].Remedy }
        "$($reports.Kind): $(Get-EtcdMember)"
    }
}
$seen.Drift = @(Get-Drift) + @($remote | ForEach-Object { ssh $_ 'pgrep -x etcd || true' })

Write-Phase 'a power cut of the active site, without the cluster directory'
$null = Invoke-AsPostgres 'CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)'
Start-Sleep 2
$beforeLoss = Get-Date
Set-Link -Cut

# Both sites reach the repository, and the move would fetch these rows if archive_timeout expired before the power cut.
ssh (Get-Writable $main) "pkill -STOP -f '^postgres: .*archiver'"
$null = Invoke-AsPostgres 'INSERT INTO orders VALUES (2), (3)'

# The returning site has a revision of the settings that the new etcd lacks, and must give it up.
Wait-Until { (Get-PgCluster).RemoteLagSeconds -gt 20 } 'the cut to be noticed'
$null = Set-PgClusterSetting work_mem 9MB
$last = (Get-PgCluster).Primary
bed cut @main
$seen.NotPermitted = "$(Get-ErrorOf { Invoke-PgFailover -Site b -Force -AllowDataLoss -ConfigFile ann/cluster.toml })"
scp -qrp pg04:/etc/pgcluster rescue
Use-Folder rescue
$seen.Lost = @{ Remedy = @(Get-Cause)[0].Remedy; Refusal = "$(Get-ErrorOf { Invoke-PgFailover -Site b -Force })" }
$seen.ForcedSeconds = (Measure-Command {
    $seen.Forced = Invoke-PgFailover -Site b -Force -AllowDataLoss
    Wait-Write $routes.b
}).TotalSeconds
$forcedSteps = $seen.Forced.Steps | ForEach-Object { "$($_.Name) $($_.ElapsedSeconds)" }
$seen.Forced = "$($seen.Forced.Kind) $($seen.Forced.Outcome): $forcedSteps"
$seen.Kept = @{
    Orders   = Invoke-AsPostgres 'SELECT id FROM orders'
    Settings = @(Get-PgClusterSetting archive_timeout).Value | Select-Object -Unique
    History  = (Get-PgClusterHistory).Kind
}
$seen.Outdated = @("$(Get-ErrorOf { Invoke-PgFailover -Site b -Force -AllowDataLoss -ConfigFile shop/cluster.toml })")

Write-Phase 'the return of that site'
$seen.Return = Measure-Client @{ b = $routes.b } {
    bed boot @main
    Start-Sleep 25
    $seen.WritableWithoutLink = Get-Writable $main
    $returnedFirst = $routes.main -replace '10.0.0.10:6432', '$0,10.0.0.11:6432,10.0.0.12:6432,10.0.0.20:6432'
    $seen.ListedFirst = Get-Output { psql -XAtc 'SELECT pg_is_in_recovery()' $returnedFirst }
    Set-Link
}
Wait-Write $routes.main
$seen.LostWrites = @(Get-PgLostWrite -Node $last | Where-Object Table -Match orders | ForEach-Object { $_.NewValues['id'] })
$seen.Outdated += 'Update-PgCluster', 'Repair-PgCluster' | ForEach-Object { "$(Get-ErrorOf { & $_ -ConfigFile shop/cluster.toml })" }
Copy-Item rescue/cluster.toml shop
scp -q pg05:/etc/pgcluster/cluster.toml monitor
Use-Folder shop
$null = Update-PgCluster
$seen.Reader.Site = (Get-PgCluster -ConfigFile monitor/cluster.toml).ActiveSite
$seen.Updated = @(Get-Problem) + @(Get-Drift) + @($main | ForEach-Object { ssh $_ 'pgrep -x etcd || true' })

Write-Phase 'a forced move while the active site runs'
Set-Link -Cut
Hide-Host $remote
$seen.Running = "$((Invoke-PgFailover -Site main -Force -AllowDataLoss).Outcome)"
Wait-Write $routes.main
ip neighbour flush dev br0 nud permanent
foreach ($crash in 1, 2) {
    $crashed = Get-Writable $remote
    ssh $crashed pkill -KILL -ox postgres
    Wait-Until { Get-Writable ($remote -ne $crashed) } 'a failover behind the cut link'
    Start-Sleep 30
}
$seen.BehindCut = Get-Writable $remote
$seen.LastSegment = ssh $seen.BehindCut 'cd /; runuser -u postgres -- psql -XAtc "SELECT pg_walfile_name(pg_current_wal_lsn())"'
Set-Link
$seen.StopSeconds = (Measure-Command { Wait-Until { -not (Get-Writable $seen.BehindCut) } 'the old primary to stop' }).TotalSeconds
Wait-Healthy

# An agent records a rejoin after its server streams.
Wait-Until {
    $seen.Rewound = @(Get-PgClusterHistory | Where-Object Kind -EQ rejoin | Select-Object -First 3).Why
    @($seen.Rewound -match '^pg0[456]: ').Count -eq 3
} 'the history to have the three rejoins'

Write-Phase 'a new cluster directory from a host whose file names the replaced etcd'
Remove-Item shop -Recurse -Force
$null = Update-PgCluster -NewCredentials -Path shop -FromHost pg04
Copy-Item shop/tls/ca.pem application
Use-Folder shop
$seen.Rebuilt = Get-EtcdMember

Write-Phase 'a power cut without a move'
Set-Link -Cut
bed cut @main
bed boot @main
Start-Sleep 25
$seen.Waiting = @{ Writable = Get-Writable $main }
Hide-Host $remote
$seen.Waiting.Remedy = @(Get-Cause)[0].Remedy
Set-Link
Wait-Write $routes.b
$seen.Resumed = (Get-PgCluster).ActiveSite

Write-Phase 'a restore to a time before both forced moves'
Wait-Healthy
$null = Invoke-AsPostgres 'INSERT INTO orders VALUES (4)'
$null = Restore-PgCluster -To $beforeLoss
Wait-Healthy
$seen.Restored = Invoke-AsPostgres 'SELECT id FROM orders'
$null = Complete-PgClusterRestore

Write-Phase 'a planned move without the cluster directory'
scp -qrp pg04:/etc/pgcluster node
$null = Invoke-PgFailover -Site b -ConfigFile node/cluster.toml -WarningVariable warnings
$seen.LeftBehind = "$warnings"

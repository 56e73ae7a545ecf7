# A cluster gets a second site and a witness. It moves there and back, works behind a cut link, and loses its active site.

# Sends the frames between the sites to an address that no host has. The witness reaches both.
function Set-Link([switch] $Cut) {
    foreach ($name in $main + $remote) {
        $others = ($name -in $main ? $remote : $main) -replace 'pg0', '10.0.0.1'
        ssh $name "for ip in $others; do $($Cut ? "ip neighbour replace `$ip $nowhere" : 'ip neighbour flush to $ip nud all') dev eth0; done"
    }
}

function Get-Upstream { (Get-PgClusterNode | Where-Object IsRemote).Upstream }

function Get-Cause { Test-PgCluster -Detailed -Skip StoreRoles, FailoverTime | Where-Object { $_.Status -ne 'Passed' -and -not $_.CausedBy } }

function Wait-Write([string] $Uri) {
    Wait-Until { Test-Program { timeout 10 psql -Xc "INSERT INTO writes VALUES ('probe', 1)" $Uri } } 'a write' -BudgetSec 60
}

function Wait-Standby { Wait-Until { try { (Get-PgCluster).SynchronousStandbys.Count -eq 2 } catch { $false } } 'both synchronous standbys' }

$ConfirmPreference = 'None'
$main, $remote, $nowhere = ('pg01', 'pg02', 'pg03'), ('pg04', 'pg05'), 'lladdr 02:00:00:00:00:ff'
Mount-Repository
bed boot @main @remote pg06
$null = New-PgCluster shop -Node $main -AllowFrom 10.0.0.0/24 -VirtualAddress 10.0.0.10 -BackupRepository /mnt/backup/shop
Install-Application
$uris = [ordered]@{ main = Get-Uri 10.0.0.10; b = Get-Uri 10.0.0.20 }

$seen.Addition = Measure-Client @{ main = $uris.main } {
    Add-PgClusterNode pg04 -Install -Site b
    Add-Content shop/cluster.toml '[[sites]]', 'name = "b"', 'virtual_address = "10.0.0.20"'
    Add-PgClusterNode pg05 -Install -Site B
    $seen.WithoutWitness = @(Get-Problem)
    Add-PgClusterNode pg06 -Install -Witness
}
$seen.Members = Get-EtcdMember
$seen.Drift = @(Get-Drift) + @(ssh pg03 'pgrep -x etcd || true')
$seen.String = Get-PgConnectionString -Site b
$seen.Upstreams = Get-Upstream
$seen.Synchronous = (Get-PgCluster).SynchronousStandbys
$seen.WithoutSite = "$(Get-ErrorOf { Invoke-PgFailover pg04 })"

$seen.Moves = Measure-Client $uris {
    $seen.Reached = foreach ($site in 'b', 'b', 'main') {
        $null = Invoke-PgFailover -Site $site
        Wait-Healthy
        (Get-PgCluster).ActiveSite
    }
}

# A cut is hardest for the active site when etcd's leader is behind it.
$member = (Invoke-Etcd shop/etcd member, list) -replace '.*?(\w+), started, pg04.*', '$1'
$seen.EtcdLeader = Invoke-Etcd shop/etcd-ca/root move-leader, $member
$seen.Cut = Measure-Client @{ main = $uris.main } {
    Set-Link -Cut
    Wait-Until { (Get-PgCluster).RemoteLagSeconds -gt 20 } 'the lag to grow'
    $seen.Read = Get-Output { psql -XAtc 'SELECT inet_server_addr()' ($uris.b -replace '/shop\?', '/shop_ro?') }
    $remote | ForEach-Object { ip neighbour replace "10.0.0.1$($_[-1])" (-split $nowhere) dev br0 }
    $seen.Causes = @(Get-Cause | Select-Object Name, Evidence)
    $seen.BehindCut = "$((Invoke-PgFailover).Outcome)"
    Wait-Standby
    ip neighbour flush dev br0 nud permanent
    Set-Link
}

$null = Invoke-AsPostgres 'CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)'
Start-Sleep 2
Set-Link -Cut
bed cut (Get-PgCluster).Primary
Wait-Write $uris.main
$null = Invoke-AsPostgres 'INSERT INTO orders VALUES (2), (3)'
$last = (Get-PgCluster).Primary
bed cut @main
Start-Sleep 20
$seen.Lost = @{ Primary = (Get-PgCluster).Primary; Remedy = @(Get-Cause)[0].Remedy; Refusal = "$(Get-ErrorOf { Invoke-PgFailover -Site b -Force })" }
$seen.ForcedSeconds = (Measure-Command { Invoke-PgFailover -Site b -Force -AllowDataLoss; Wait-Write $uris.b }).TotalSeconds
$seen.Kept = Invoke-AsPostgres 'SELECT id FROM orders'
$seen.Return = Measure-Client @{ b = $uris.b } { bed boot @main; Set-Link }
Wait-Write $uris.main
$seen.LostWrites = @(Get-PgLostWrite -Node $last | Where-Object Table -Match orders | ForEach-Object { $_.NewValues['id'] })

# A cluster as the guide of Percona's distribution sets it up: etcd without TLS, of which each Patroni knows only the local member, member
# names that are not those of the hosts, MD5 rules, pgBackRest, and HAProxy in front of the servers.
# The adoption is first interrupted and undone.

. "$PSScriptRoot/PatroniSite.ps1"
Mount-Repository
bed boot @hosts
Install-Package $hosts 'etcd-server pgbackrest'
Start-Etcd
Set-BackupConfiguration /etc/pgbackrest.conf /var/lib/postgresql/17/main
foreach ($n in 1..3) {
    Start-Patroni "pg0$n" @{
        scope      = 'cluster_1'
        namespace  = 'percona_lab'
        name       = "node$n"
        restapi    = @{ listen = '0.0.0.0:8008'; connect_address = "10.0.0.1${n}:8008" }
        etcd3      = @{ host = "10.0.0.1${n}:2379" }
        bootstrap  = @{
            dcs    = @{
                ttl                     = 30
                loop_wait               = 10
                maximum_lag_on_failover = 2097152
                postgresql              = @{
                    use_pg_rewind = $true
                    parameters    = @{ work_mem = '7MB'; archive_mode = 'on'; archive_command = 'pgbackrest --stanza=shop archive-push %p' }
                }
            }
            initdb = @(@{ encoding = 'UTF8' }, 'data-checksums')
            pg_hba = 'host replication replicator 0.0.0.0/0 md5', 'host all all 0.0.0.0/0 md5'
        }
        postgresql = @{
            listen          = '0.0.0.0:5432'
            connect_address = "10.0.0.1${n}:5432"
            data_dir        = '/var/lib/postgresql/17/main'
            bin_dir         = '/usr/lib/postgresql/17/bin'
            pgpass          = '/tmp/pgpass0'
            authentication  = @{
                replication = @{ username = 'replicator'; password = 'one' }
                superuser   = @{ username = 'postgres'; password = 'two' }
            }
            parameters      = @{ unix_socket_directories = '/var/run/postgresql/' }
        }
        tags       = @{ nofailover = $false; noloadbalance = $n -eq 3 }
    }
}
New-FirstBackup
Start-Application 5432

# The first line of the guide, without an SQL login.
$session = Connect-PgCluster -Patroni http://pg01:8008
$session | Get-PgClusterNode | Out-Host
$seen.Roles = "$(($session | Get-PgClusterNode).Role | Sort-Object)"
$seen.FirstChecks = @($session | Test-PgCluster -Detailed | ForEach-Object { "$($_.Name) $($_.Status): $($_.Evidence)" })
$session | Disconnect-PgCluster

$seen.MissingHost = "$(Get-ErrorOf { New-PgCluster shop -Node pg01, pg02 -Adopt })"
$seen.Plan = @(New-PgCluster shop -Node $hosts -Adopt -WhatIf -WarningVariable omitted).Description
$seen.Omitted = @($omitted | ForEach-Object { "$_" })
$seen.Touched = @(Invoke-OnHost $hosts 'ls -d /etc/pgcluster 2>/dev/null || true') + @(Test-Path shop)

# The command is killed when it has stopped the first Patroni.
$rules = Invoke-OnHost $hosts 'cksum /var/lib/postgresql/17/main/pg_hba.conf'
$seen.Undo = Measure-Client @{ haproxy = $clientUri } -Until { Start-Sleep 10 } {
    $null = Invoke-Interrupted "New-PgCluster shop -Node $($hosts -join ',') -Adopt" -At '^stop$' -Once
    $seen.BeforeUndo = "$(Invoke-OnHost $hosts 'pgrep -cx patroni || true')"
    New-PgCluster shop -Adopt -Undo
}
$patroni = Invoke-RestMethod -NoProxy http://pg01:8008/cluster
$seen.AfterUndo = "$($patroni.members.state) paused=$([bool]$patroni.pause)"
$seen.LeftByUndo = @(
    Invoke-OnHost $hosts 'ls -d /etc/pgcluster /usr/bin/pgcluster 2>/dev/null || true' | Where-Object { $_ -notmatch ': $' }
    Invoke-Sql pg01 "SELECT rolname FROM pg_roles WHERE rolname ~ 'pgcluster'"
    env -i /usr/bin/etcdctl --endpoints 10.0.0.11:2379 get --prefix --keys-only /pgcluster
    Compare-Object $rules (Invoke-OnHost $hosts 'cksum /var/lib/postgresql/17/main/pg_hba.conf') | ForEach-Object InputObject
)

Measure-Adoption { New-PgCluster shop -Node $hosts -Adopt }
$seen.LateUndo = "$(Get-ErrorOf { New-PgCluster shop -Adopt -Undo })"
$seen.Setting = (Get-PgClusterSetting work_mem).Value
Measure-Maintenance

# The same hosts stand for a cluster that was taken over by hand: they have no cluster directory, and their file records no owners.
Get-PgClusterSession | Disconnect-PgCluster
Remove-Item shop -Recurse -Force
$null = Invoke-OnHost ($hosts + 'pg04') "rm /etc/pgcluster/revision; sed -i '/^\[ownership\]/,/^$/d' /etc/pgcluster/cluster.toml"
$seen.ByHand = Measure-Client @{ haproxy = $clientUri } { New-PgCluster shop -Node ($hosts + 'pg04') -Adopt }
$seen.ConfigurationByHand = Get-Content -Raw shop/cluster.toml
$seen.DriftByHand = @(Get-Drift)

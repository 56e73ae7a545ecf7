# A cluster as the templates of Pigsty set it up: an etcd with a login and a prefix for each cluster, links to the data and the programs,
# an allowlist, and callbacks. Another cluster uses the same etcd.
# The adoption is killed at each of its steps.

. "$PSScriptRoot/PatroniSite.ps1"

function Invoke-SiteEtcd {
    $tls = '--cacert', 'site-ca.pem', '--cert', 'site.pem', '--key', 'site.key'
    env -i /usr/bin/etcdctl --endpoints https://10.0.0.11:2379 @tls @args
}

function Start-Member([int] $N, [string] $Scope, [string] $Member) {
    ssh "pg0$N" @"
install -d -o postgres -g postgres /data/postgres/$Scope /data/postgres/$Scope/bin
ln -s /data/postgres/$Scope /pg; ln -s /usr/lib/postgresql/17 /usr/pgsql
"@
    Copy-Certificate "pg0$N" /pg/cert postgres
    Set-HostFile "pg0$N" /pg/bin/on-change '#!/bin/sh', 'echo "$*" >>/pg/events' -Mode 755
    Start-Patroni "pg0$N" @{
        scope      = $Scope
        namespace  = '/pg/'
        name       = $Member
        restapi    = @{
            listen          = "10.0.0.1${N}:8008"
            connect_address = "10.0.0.1${N}:8008"
            authentication  = @{ username = 'postgres'; password = 'three' }
            allowlist       = $addresses
        }
        ctl        = @{ insecure = $true }
        etcd3      = @{
            hosts    = ($addresses | ForEach-Object { "${_}:2379" }) -join ','
            protocol = 'https'
            cacert   = '/pg/cert/ca.crt'
            cert     = '/pg/cert/server.crt'
            key      = '/pg/cert/server.key'
            username = $Scope
            password = "secret of $Scope"
        }
        bootstrap  = @{
            dcs    = @{
                failsafe_mode = $true
                pg_version    = 17
                postgresql    = @{
                    use_pg_rewind = $true
                    parameters    = $Scope -eq 'shop' ? @{
                        wal_level       = 'logical'
                        archive_mode    = 'on'
                        archive_command = 'pgbackrest --stanza=shop archive-push %p'
                    } : @{}
                }
            }
            initdb = @('data-checksums')
            pg_hba = 'host replication replicator 10.0.0.0/8 scram-sha-256', 'host all web 10.0.0.0/8 scram-sha-256'
        }
        postgresql = @{
            listen          = '0.0.0.0:5432'
            connect_address = "10.0.0.1${N}:5432"
            use_unix_socket = $true
            data_dir        = '/pg/data'
            bin_dir         = '/usr/pgsql/bin'
            pgpass          = '/pg/pgpass'
            authentication  = @{ replication = @{ username = 'replicator'; password = 'one' }; superuser = @{ username = 'postgres' } }
            callbacks       = @{ on_start = '/pg/bin/on-change'; on_stop = '/pg/bin/on-change'; on_role_change = '/pg/bin/on-change' }
            parameters      = @{ unix_socket_directories = '/var/run/postgresql, /tmp' }
        }
        tags       = @{ clonefrom = $true; version = '17' }
    }
}

Mount-Repository
bed boot @hosts pg05
Install-Package ($hosts + 'pg05') 'etcd-server pgbackrest'
New-SiteCertificate
Start-Etcd -Tls
Wait-Until { Test-Program { Invoke-SiteEtcd user add root:root } } 'etcd'
foreach ($scope in 'shop', 'other') {
    $null = Invoke-SiteEtcd user add "${scope}:secret of $scope"
    $null = Invoke-SiteEtcd role add $scope
    $null = Invoke-SiteEtcd role grant-permission $scope --prefix readwrite "/pg/$scope/"
    $null = Invoke-SiteEtcd user grant-role $scope $scope
}
$null = Get-Output { Invoke-SiteEtcd auth enable }
Set-BackupConfiguration /etc/pgbackrest/pgbackrest.conf /pg/data
1..3 | ForEach-Object { Start-Member $_ shop "shop-$_" }
Start-Member 5 other other-1
New-FirstBackup
Start-Application 5432

# The leader key of the other cluster is written again only if that cluster has lost it.
function Get-OtherCluster {
    $leader = Invoke-SiteEtcd --user root:root get /pg/other/leader --write-out=json | ConvertFrom-Json
    "$($leader.kvs.create_revision) $(Get-Status pg05 /primary) $(Invoke-SiteEtcd --user root:root user list)"
}
$seen.OtherBefore = Get-OtherCluster

# After each kill: whether the agents manage the servers, the number of Patronis, and the number of primaries.
$states = [Collections.Generic.List[string]]::new()
$countState = {
    $isAdopted = [bool](Invoke-SiteEtcd --user root:root get --keys-only /pg/shop/pgcluster/cluster)
    $counts = Invoke-OnHost $hosts 'pgrep -x patroni | sed s/.*/patroni/; runuser -u postgres -- psql -XAtc "SELECT pg_is_in_recovery()"'
    $states.Add("adopted=$isAdopted patroni=$(@($counts -match 'patroni').Count) primaries=$(@($counts -match ' f$').Count)")
}
Measure-Adoption {
    $seen.Kills = Invoke-Interrupted "New-PgCluster shop -Node $($hosts -join ',') -Adopt" -AfterKill $countState
    Connect-PgCluster shop/cluster.toml
}
$seen.States = @($states | Select-Object -Unique)
Measure-Maintenance -Prepare {
    ssh pg04 "useradd --system --user-group --uid $(ssh pg01 id -u postgres) --home-dir /var/lib/postgresql --shell /bin/bash postgres"
    ssh pg04 'install -d -o postgres -g postgres /pg'
    Set-HostFile pg04 /pg/bin/on-change '#!/bin/sh', 'echo "$*" >>/pg/events' -Mode 755
}
$seen.LastEvent = ssh pg04 tail -n 1 /pg/events

# A removal deletes only this cluster's keys.
$null = Remove-PgCluster
$seen.KeysAfterRemoval = @(Invoke-SiteEtcd --user root:root get --prefix --keys-only /pg/shop/pgcluster/ | Where-Object { $_ })
$seen.OtherAfter = Get-OtherCluster

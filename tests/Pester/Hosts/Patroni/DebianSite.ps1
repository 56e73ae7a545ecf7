# A cluster as the Ansible roles of autobase set it up: etcd and PostgreSQL with TLS, the configuration in /etc/postgresql, the WAL in its
# own directory, synchronous mode, a permanent slot, and HAProxy in front of a PgBouncer on each node.

. "$PSScriptRoot/PatroniSite.ps1"
Mount-Repository
bed boot @hosts
Install-Package $hosts 'etcd-server pgbackrest pgbouncer'
New-SiteCertificate
Start-Etcd -Tls
Set-BackupConfiguration /etc/pgbackrest/pgbackrest.conf /var/lib/postgresql/17/main
$null = Invoke-OnHost $hosts @'
pg_createcluster 17 main --start-conf=manual >/dev/null
rm -r /var/lib/postgresql/17/main
install -d -o postgres -g postgres -m 700 /pgwal
'@
foreach ($n in 1..3) {
    Copy-Certificate "pg0$n" /etc/tls postgres
    Start-Patroni "pg0$n" @{
        scope      = 'shop'
        name       = "pg0$n"
        restapi    = @{
            listen          = '0.0.0.0:8008'
            connect_address = "10.0.0.1${n}:8008"
            authentication  = @{ username = 'patroni'; password = 'three' }
        }
        etcd3      = @{
            hosts    = ($addresses | ForEach-Object { "${_}:2379" }) -join ','
            protocol = 'https'
            cacert   = '/etc/tls/ca.crt'
            cert     = '/etc/tls/server.crt'
            key      = '/etc/tls/server.key'
        }
        bootstrap  = @{
            dcs    = @{
                synchronous_mode = $true
                slots            = @{ barman = @{ type = 'physical' } }
                postgresql       = @{
                    use_pg_rewind = $true
                    parameters    = @{
                        ssl             = 'on'
                        ssl_cert_file   = '/etc/tls/server.crt'
                        ssl_key_file    = '/etc/tls/server.key'
                        archive_mode    = 'on'
                        archive_command = 'pgbackrest --stanza=shop archive-push %p'
                    }
                }
            }
            initdb = @('data-checksums', @{ waldir = '/pgwal' })
        }
        postgresql = @{
            listen          = "10.0.0.1$n,127.0.0.1:5432"
            connect_address = "10.0.0.1${n}:5432"
            use_unix_socket = $true
            data_dir        = '/var/lib/postgresql/17/main'
            bin_dir         = '/usr/lib/postgresql/17/bin'
            config_dir      = '/etc/postgresql/17/main'
            pgpass          = '/var/lib/postgresql/.pgpass_patroni'
            authentication  = @{
                replication = @{ username = 'replicator'; password = 'one' }
                superuser   = @{ username = 'postgres'; password = 'two' }
            }
            pg_hba          = @(
                'local all postgres trust', 'local replication all trust', 'local all all scram-sha-256'
                'hostssl all all 10.0.0.0/24 scram-sha-256', 'hostssl replication replicator 10.0.0.0/24 scram-sha-256'
            )
            parameters      = @{ unix_socket_directories = '/var/run/postgresql' }
            basebackup      = @{ checkpoint = 'fast'; waldir = '/pgwal' }
        }
        tags       = @{ clonefrom = $n -eq 2; datacenter = "dc$n" }
    }
    Set-HostFile "pg0$n" /etc/pgbouncer/userlist.txt '"web" "web"' -Owner postgres -Mode 600
    Set-HostFile "pg0$n" /etc/pgbouncer/pgbouncer.ini @(
        '[databases]', '* = host=/var/run/postgresql', '[pgbouncer]', 'listen_addr = *', 'unix_socket_dir = /var/run/postgresql'
        'auth_type = scram-sha-256', 'auth_file = /etc/pgbouncer/userlist.txt', 'pool_mode = session'
    )
    ssh "pg0$n" 'systemctl --quiet enable --now pgbouncer'
}
New-FirstBackup
Start-Application 6432
$listPoolerFiles = 'cksum /etc/pgbouncer/*; ls /etc/systemd/system/pgbouncer* 2>/dev/null || true'
$poolerFiles = Invoke-OnHost $hosts $listPoolerFiles

# confd would empty HAProxy's list of servers when Patroni's keys expire.
ssh pg02 'cp /usr/bin/sleep /usr/local/bin/confd; systemd-run --quiet --unit=confd /usr/local/bin/confd 1h'
$seen.KeyReader = "$(Get-ErrorOf { New-PgCluster shop -Node $hosts -Adopt })"
ssh pg02 'systemctl stop confd'

Measure-Adoption { New-PgCluster shop -Node $hosts -Adopt }
$seen.Slots = Invoke-Sql pg01 "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots"
$seen.Synchronous = Invoke-Sql pg01 "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'"
Measure-Maintenance -Prepare {
    $seen.WithoutKey = "$(Get-ErrorOf { Add-PgClusterNode pg04 -Install })"
    ssh pg04 "useradd --system --user-group --uid $(ssh pg01 id -u postgres) --home-dir /var/lib/postgresql --shell /bin/bash postgres"
    Copy-Certificate pg04 /etc/tls postgres
}
$seen.KeepsPoolers = "$poolerFiles" -eq "$(Invoke-OnHost $hosts $listPoolerFiles)"
$seen.WalOfNewNode = ssh pg04 readlink /var/lib/postgresql/17/main/pg_wal

# The functions with which a scenario builds a Patroni cluster named shop on Debian 13, adopts it, and maintains it afterwards.

. "$PSScriptRoot/../Equipment/Versions.ps1"
. "$PSScriptRoot/../Equipment/Certificates.ps1"

$addresses = '10.0.0.11', '10.0.0.12', '10.0.0.13'
$clientUri = 'postgresql://web:web@10.0.0.1:5000/shop?connect_timeout=10'

# Installs packages without starting their services, and without Debian's own instance of PostgreSQL.
function Install-Package([string[]] $Names, [string] $Packages) {
    $null = Invoke-OnHost $Names @"
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod 755 /usr/sbin/policy-rc.d
mkdir -p /etc/postgresql-common; echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf
apt-get -qq update; apt-get -qq install --no-install-recommends postgresql patroni python3-etcd $Packages >/dev/null
rm /usr/sbin/policy-rc.d
"@
}

# Runs etcd on the three hosts with a unit and a file of its own. With -Tls, it requires certificates of the CA etcd-ca.
function Start-Etcd([switch] $Tls) {
    $scheme = $Tls ? 'https' : 'http'
    $members = (1..3 | ForEach-Object { "etcd$_=http://10.0.0.1${_}:2380" }) -join ','
    foreach ($n in 1..3) {
        $settings = @(
            "ETCD_NAME=etcd$n", 'ETCD_DATA_DIR=/var/lib/etcd/site', "ETCD_INITIAL_CLUSTER=$members", 'ETCD_AUTO_COMPACTION_RETENTION=1'
            "ETCD_LISTEN_PEER_URLS=http://10.0.0.1${n}:2380", "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1${n}:2380"
            "ETCD_LISTEN_CLIENT_URLS=${scheme}://10.0.0.1${n}:2379", "ETCD_ADVERTISE_CLIENT_URLS=${scheme}://10.0.0.1${n}:2379"
        )
        if ($Tls) {
            Copy-Certificate "pg0$n" /etc/etcd/tls etcd
            $settings += 'ETCD_CERT_FILE=/etc/etcd/tls/server.crt', 'ETCD_KEY_FILE=/etc/etcd/tls/server.key'
            $settings += 'ETCD_TRUSTED_CA_FILE=/etc/etcd/tls/ca.crt', 'ETCD_CLIENT_CERT_AUTH=true'
        }
        Set-HostFile "pg0$n" /etc/etcd/etcd.conf $settings
        Set-HostFile "pg0$n" /etc/systemd/system/etcd.service @(
            '[Service]', 'User=etcd', 'EnvironmentFile=/etc/etcd/etcd.conf', 'ExecStart=/usr/bin/etcd', 'Restart=always'
            '[Install]', 'WantedBy=multi-user.target'
        )
    }
    $null = Invoke-OnHost $hosts 'systemctl daemon-reload; systemctl enable --now etcd'
}

# One certificate serves all hosts, as in the Ansible roles that generate it.
function New-SiteCertificate {
    New-Authority site-ca
    New-Certificate site site-ca (1..5 | ForEach-Object { "IP:10.0.0.1$_" })
}

function Copy-Certificate([string] $Name, [string] $Directory, [string] $Owner) {
    Set-HostFile $Name "$Directory/ca.crt" (Get-Content site-ca.pem)
    Set-HostFile $Name "$Directory/server.crt" (Get-Content site.pem)
    Set-HostFile $Name "$Directory/server.key" (Get-Content site.key) -Owner $Owner -Mode 600
}

# Starts Patroni with a unit in /etc. JSON is also YAML.
function Start-Patroni([string] $Name, [hashtable] $Configuration) {
    Set-HostFile $Name /etc/patroni/patroni.yml ($Configuration | ConvertTo-Json -Depth 9) -Owner postgres -Mode 600
    Set-HostFile $Name /etc/systemd/system/patroni.service @(
        '[Service]', 'User=postgres', 'ExecStart=/usr/bin/patroni /etc/patroni/patroni.yml', 'KillMode=process', 'Restart=on-failure'
        '[Install]', 'WantedBy=multi-user.target'
    )
    ssh $Name 'systemctl daemon-reload; systemctl --quiet enable --now patroni'
    Wait-Until { (Get-Status $Name /health) -eq 200 } "the server of $Name"
}

function Get-Status([string] $Name, [string] $Path) {
    Get-Output { curl -s --noproxy $Name --max-time 5 --output /dev/null --write-out '%{http_code}' "http://${Name}:8008$Path" }
}

function Invoke-Sql([string] $Name, [string] $Sql, [string] $Socket = '/var/run/postgresql') {
    $Sql | ssh $Name "cd /; runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 -h $Socket"
}

# Creates the application's database, and starts an HAProxy that sends its clients to this port of the primary's host.
function Start-Application([int] $Port, [string] $Socket = '/var/run/postgresql') {
    Invoke-Sql pg01 "CREATE ROLE web LOGIN PASSWORD 'web'; CREATE DATABASE shop OWNER web" $Socket
    Set-Content haproxy.cfg @(
        'defaults', 'mode tcp', 'timeout connect 4s', 'timeout client 30m', 'timeout server 30m', 'timeout check 5s'
        'listen primary', 'bind 10.0.0.1:5000', 'option httpchk OPTIONS /primary', 'http-check expect status 200'
        'default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions'
        1..4 | ForEach-Object { "server pg0$_ 10.0.0.1${_}:$Port check port 8008" }
    )
    haproxy -D -f haproxy.cfg

    # HAProxy takes every server for a primary until its first check, which for the absent pg04 ends with a timeout.
    Start-Sleep 10
    Wait-Until { Test-Program { psql -Xc 'CREATE TABLE IF NOT EXISTS orders (id int)' $clientUri } } 'HAProxy'
}

# The processes that an adoption must neither stop nor restart.
function Get-KeptProcess {
    Invoke-OnHost $hosts 'pgrep -x etcd; pgrep -x pgbouncer || true; pgrep --oldest -x postgres'
}

# Runs an adoption, and records what a client of HAProxy has seen, and whether any process was restarted.
function Measure-Adoption([scriptblock] $Adopt) {
    $before = Get-KeptProcess
    $seen.Adoption = Measure-Client @{ haproxy = $clientUri } $Adopt -Until {
        Wait-Healthy

        # Longer than HAProxy needs to mark a server as down.
        Start-Sleep 10
    }
    $seen.IsUndisturbed = "$before" -eq "$(Get-KeptProcess)"
    $seen.Patronis = @(Invoke-OnHost $hosts 'systemctl start patroni; pgrep -cx patroni || true')
    $seen.Configuration = Get-Content -Raw shop/cluster.toml
    $seen.Problems = @(Get-Problem)
}

# Runs the commands that a cluster built by hand does not have. -Prepare sets up on the new host what is not PgCluster's.
function Measure-Maintenance([scriptblock] $Prepare = {}) {
    $seen.Drift = @(Get-Drift)
    Add-Content shop/cluster.toml '[health]', 'interval = "2s"'
    $seen.Update = Measure-Client @{ haproxy = $clientUri } { Update-PgCluster }
    $seen.Repair = Measure-Client @{ haproxy = $clientUri } { Repair-PgCluster }
    bed boot pg04
    . $Prepare
    $seen.Addition = Measure-Client @{ haproxy = $clientUri } { Add-PgClusterNode pg04 -Install }
    $seen.Backup = "$((Backup-PgCluster).Type)"

    # A failover is refused while a consumer is behind the copy of its slot.
    $null = Invoke-Sql pg01 "SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots WHERE NOT active"
    $seen.NewPrimary = (Invoke-PgFailover pg04).NewPrimary
    Wait-Healthy
    $seen.Statuses = "$('pg01', 'pg04' | ForEach-Object { Get-Status $_ /primary })"
    $seen.ProblemsAtLast = @(Get-Problem)
    $seen.EtcdAtLast = @(Invoke-OnHost ($hosts + 'pg04') 'pgrep -cx etcd || true; grep -c ^ETCD_ /etc/default/etcd 2>/dev/null || true')
}

# Gives the hosts pgBackRest with the stanza shop in the shared directory.
function Set-BackupConfiguration([string] $File, [string] $DataDirectory, [string] $Socket = '/var/run/postgresql') {
    ssh pg01 'install -d -o postgres -g postgres /mnt/backup/shop'
    $settings = '[global]', 'repo1-path=/mnt/backup/shop', 'repo1-retention-full=2', 'start-fast=y'
    $settings += '[shop]', "pg1-path=$DataDirectory", "pg1-socket-path=$Socket"
    $hosts | ForEach-Object { Set-HostFile $_ $File $settings -Owner postgres -Mode 640 }
}

function New-FirstBackup {
    ssh pg01 'cd /; for command in stanza-create backup; do runuser -u postgres -- pgbackrest --stanza=shop $command; done' | Out-Null
}

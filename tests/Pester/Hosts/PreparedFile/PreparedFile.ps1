# A cluster with its own volumes, ports, locale and packages is created from a file, and maintained behind HAProxy.

function Write-PreparedFile([int[]] $Hosts = (1, 2, 3), [string] $Postgres = "locale = 'de_DE.UTF-8'") {
    $nodes = foreach ($n in $Hosts) {
        '[[nodes]]', "name = 'pg0$n'", "host = '10.0.0.1$n'", 'port = 5433', "agent = '10.0.0.1${n}:9432'", "http = '10.0.0.1${n}:9433'"
        "status = '10.0.0.1${n}:8008'", "data_directory = '/srv/data/shop'", "wal_directory = '/srv/wal'"
        '[[poolers]]', "node = 'pg0$n'", 'port = 6543'
    }
    Set-Content shop.toml @(
        '[cluster]', "name = 'shop'"
        '[postgres]', "allow_from = ['10.0.0.0/24']", $Postgres
        '[etcd]', "endpoints = ['https://10.0.0.11:12379', 'https://10.0.0.12:12379', 'https://10.0.0.13:12379']", 'peer_port = 12380'
        '[backup]', "repository = '/mnt/backup/shop'"
        $nodes
    )
}

# The data volume is in /etc/fstab. A unit mounts the WAL volume, so only the host's own record knows it.
function Add-Volume([string[]] $Names) {
    $script = @'
mkdir -p /disks/data /disks/wal/lost+found /srv/data /srv/wal
echo '/disks/data /srv/data none bind' >>/etc/fstab
cat >/etc/systemd/system/wal.service <<END
[Unit]
DefaultDependencies=no
Before=local-fs.target
[Service]
Type=oneshot
ExecStart=mount --bind /disks/wal /srv/wal
[Install]
WantedBy=local-fs.target
END
systemctl daemon-reload
mount /srv/data
systemctl --quiet enable --now wal.service
'@
    $Names | ForEach-Object { ssh $_ $script }
}

# The error of the setup after a command on pg02, or with other options in [postgres].
function Get-Refusal([string] $Command = 'true', [string] $Undo = 'true', [string] $Postgres = '') {
    Write-PreparedFile -Postgres $Postgres
    ssh pg02 $Command
    "$(Get-ErrorOf { New-PgCluster -FromFile shop.toml })"
    ssh pg02 $Undo
}

function Get-Status([string] $Path) {
    (Get-PgClusterNode | Sort-Object Name).Host | ForEach-Object {
        Get-Output { curl -s --noproxy $_ --max-time 5 --write-out '%{http_code}' "http://${_}:8008$Path" }
    }
}

function Get-WalPlace {
    (Get-PgClusterNode).Host | ForEach-Object { ssh $_ 'readlink /srv/data/shop/pg_wal' }
}

function Get-ClientUri([string] $Address) {
    (Get-Uri $Address app) -replace ':6432', ':6543'
}

# HAProxy listens on the workstation, which no certificate names.
function Measure-Balanced([scriptblock] $Task) {
    Measure-Client @{ haproxy = (Get-ClientUri 10.0.0.1) -replace 'verify-full', 'verify-ca' } $Task
}

$ConfirmPreference = 'None'
Mount-Repository
bed boot pg01 pg02 pg03
Add-Volume pg01, pg02, pg03

# Each mistake is refused before any host changes.
$seen.Refusals = @(
    Get-Refusal -Postgres "locale = 'de_XX.UTF-8'"
    Get-Refusal -Postgres "packages = ['postgresql-15-nothing']"
    Get-Refusal 'umount /srv/data' -Undo 'mount /srv/data'
    Get-Refusal 'touch /srv/wal/other' -Undo 'rm /srv/wal/other'
    Get-Refusal 'umount /srv/wal' -Undo 'mount --bind /disks/wal /srv/wal'
    Get-Refusal 'systemd-run --quiet --unit=squatter systemd-socket-activate --listen 6543 true' -Undo 'systemctl stop squatter'
)

# The guide's file passes all checks.
$page = Get-Content -Raw "$Repository/docs/how-to/prepared-file.md"
Set-Content shop.toml ([regex]::Match($page, '(?ms)^```toml\n(.*?)^```').Groups[1].Value)
$firstCommand = [regex]::Match($page, '(?m)^```powershell\n(.*)').Groups[1].Value
$seen.Guide = @(& ([scriptblock]::Create("$firstCommand -WhatIf"))).Name
$seen.Touched = @('pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ 'ls -d /etc/pgcluster /srv/data/shop 2>/dev/null || true' })

Write-PreparedFile
$null = New-PgCluster -FromFile shop.toml
Install-Application
$direct = (Get-PgConnectionString -Direct -User app) + "&passfile=$PWD/application/pgpass"
$seen.Server = psql -XAtc "SELECT inet_server_port(), datcollate, pg_is_in_recovery() FROM pg_database WHERE datname = 'shop'" $direct
$seen.Ports = ssh pg01 'ss -Hltn' | ForEach-Object { [int](-split $_)[3].Split(':')[-1] } | Sort-Object -Unique
$seen.WalAtFirst = @(Get-WalPlace)
$seen.AfterSetup = Get-Problem
$seen.DriftAfterSetup = @(Update-PgCluster -FromFile shop.toml -WhatIf | Where-Object Name -NE verify).Description
$seen.Statuses = '/primary', '/replica', '/pooler', '/metrics' | ForEach-Object { "$_ $(Get-Status $_)" }

# HAProxy chooses among the poolers. No client has an error in a planned failover, or while the first extension is installed.
Set-Content haproxy.cfg @(
    'defaults', 'mode tcp', 'timeout connect 2s', 'timeout client 1h', 'timeout server 1h', 'option redispatch 1'
    'listen poolers', 'bind 10.0.0.1:6543', 'balance first', 'option httpchk OPTIONS /pooler'
    'default-server inter 500ms fall 3 rise 1 maxconn 100 on-marked-down shutdown-sessions'
    1..4 | ForEach-Object { "server pg0$_ 10.0.0.1${_}:6543 check port 8008" }
)
haproxy -D -f haproxy.cfg
$seen.Failover = Measure-Balanced { Invoke-PgFailover pg02 }
$seen.DirectAfterFailover = psql -XAtc 'LISTEN news' -c 'SELECT inet_server_addr()' $direct
Write-PreparedFile -Postgres "locale = 'de_DE.UTF-8'`npackages = ['postgresql-15-ip4r']"
$seen.Extension = Measure-Balanced { Update-PgCluster -FromFile shop.toml }
Invoke-AsPostgres 'CREATE EXTENSION ip4r' -Port 5433
$seen.AfterExtension = Get-Problem
$seen.Reload = Measure-Balanced { Update-PgDaemon }

(Get-Content shop.toml) -replace 'port = 5433', 'port = 5434' | Set-Content changed.toml
$seen.RefusedChange = "$(Get-ErrorOf { Update-PgCluster -FromFile changed.toml })"

# An agent waits for a status port that another program has, and then takes it.
ssh pg03 ('systemctl stop pgcluster-supervise; systemd-run --quiet --unit=squatter systemd-socket-activate --listen 8008 --accept true; ' +
    'until ss -Hltn | grep -q :8008; do sleep 0.1; done; systemctl start pgcluster-supervise')
Wait-Until { (Get-Problem) -match '^StatusListener' } 'the check of the listener'
ssh pg03 'systemctl stop squatter'
Wait-Healthy
$seen.AfterSquatter = "$(Get-Status /health)"

# A standby boots without its WAL volume and has lost its data. Nothing is written beneath the mount point.
ssh pg03 'systemctl --quiet disable wal.service'
bed cut pg03
Remove-Item "$env:BED/pg03/upper/disks/data/shop/*" -Recurse -Force
bed boot pg03
Wait-Until { (Get-PgClusterNode pg03).Evidence -match 'not mounted' } 'the agent to name the volume'
$seen.RefusedInstallation = "$(Get-ErrorOf { Add-PgClusterNode pg03 -Install })"
$seen.BeneathMountPoint = @(ssh pg03 'ls -A /srv/wal')
ssh pg03 'systemctl --quiet enable --now wal.service'
Wait-Healthy
$seen.WalAfterLoss = @(Get-WalPlace)

# The primary loses its power for good, and a new host replaces it.
$seen.PowerCut = Measure-Client @{ pg01 = Get-ClientUri 10.0.0.11 } { bed wipe pg02 } -Until {
    Wait-Until { (Get-PgCluster -ErrorAction Ignore).Primary -in 'pg01', 'pg03' } 'the automatic failover'
    Wait-Until { Test-Program { psql -Xc 'SELECT 1' (Get-ClientUri 10.0.0.11) } } 'the pooler'
}
bed boot pg04
Add-Volume pg04
$null = Add-PgClusterNode pg04 -Install -Replace pg02
Write-PreparedFile -Hosts 1, 3, 4 -Postgres "locale = 'de_DE.UTF-8'`npackages = ['postgresql-15-ip4r']"
$seen.DriftAfterReplacement = @(Update-PgCluster -FromFile shop.toml -WhatIf | Where-Object Name -NE verify).Description
$seen.OnNewHost = Measure-Balanced { Invoke-PgFailover pg04 }

# A restore and new credentials keep the layout.
Invoke-AsPostgres 'CREATE TABLE kept AS SELECT 1' -Port 5433
$null = Invoke-AsPostgres "SELECT pg_create_restore_point('before_drop')" -Port 5433
Invoke-AsPostgres 'DROP TABLE kept' -Port 5433
$null = Restore-PgCluster -RestorePoint before_drop
Wait-Healthy
$seen.Restored = Invoke-AsPostgres 'TABLE kept' -Port 5433
$null = Complete-PgClusterRestore
$null = Update-PgCluster -NewCredentials
$seen.WalAtLast = @(Get-WalPlace)
$seen.AtLast = Get-Problem

# A removal leaves neither WAL nor the secrets of the backups.
$null = Remove-PgCluster -RemoveData
$seen.Left = @(ssh pg01 'find /srv/data/shop /srv/wal /var/lib/postgresql -type f')

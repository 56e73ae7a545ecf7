# Debian's own instances, with their data on another disk, are adopted.
# It proves that the adoption restarts no server, and that the instances then survive apt, reboots and changes of settings.

function Invoke-Sql([string] $Name, [string] $Sql) {
    $Sql | ssh $Name 'cd /; runuser -u postgres -- psql -XAtq'
}

# Set up a primary and two standbys with Debian's tools.
$hosts = 'pg01', 'pg02', 'pg03'
bed boot @hosts pg04
$hosts | ForEach-Object -Parallel {
    ssh $_ @'
set -e
exec 2>&1
export DEBIAN_FRONTEND=noninteractive
apt-get -qq update
apt-get -qq install --no-install-recommends postgresql >/dev/null
pg_dropcluster --stop 15 main
mkdir /disk /srv/pgdata
echo '/disk /srv/pgdata none bind' >>/etc/fstab
systemctl daemon-reload
mount /srv/pgdata
pg_createcluster 15 main -d /srv/pgdata -o "listen_addresses=*" -o wal_log_hints=on \
    -o "synchronous_standby_names=ANY 1 (pg01, pg02, pg03)" >/dev/null
echo 'host replication old 10.0.0.0/24 scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
'@
}
ssh pg01 systemctl start postgresql@15-main
Invoke-Sql pg01 ("SET synchronous_commit = local; CREATE ROLE old LOGIN REPLICATION PASSWORD 'old'; " +
    "CREATE ROLE web LOGIN PASSWORD 'web'; CREATE DATABASE shop OWNER web;")
foreach ($name in 'pg02', 'pg03') {
    $source = "host=pg01 user=old password=old application_name=$name"
    ssh $name "cd /; rm -r /srv/pgdata/*; runuser -u postgres -- pg_basebackup -R -c fast -D /srv/pgdata -d '$source'"
    ssh $name systemctl start postgresql@15-main
}

# Adopt them with the example in the cmdlet's help.
$started = $hosts | ForEach-Object { Invoke-Sql $_ 'SELECT pg_postmaster_start_time()' }
$seen.WithoutAdopt = "$(Get-ErrorOf { New-PgCluster shop -Node $hosts -AllowFrom 10.0.0.0/24 })"
$seen.OtherDatabase = "$(Get-ErrorOf { New-PgCluster shop -Node $hosts -AllowFrom 10.0.0.0/24 -Adopt -Database typo })"
$example = (Get-Help New-PgCluster).Examples.Example | Where-Object Code -Match '-AllowFrom .* -Adopt'
$shop = & ([scriptblock]::Create($example.Code))
$seen.NoRestart = "$started" -eq "$($hosts | ForEach-Object { Invoke-Sql $_ 'SELECT pg_postmaster_start_time()' })"
$seen.Problems = Get-Problem
$uri = $shop.ConnectionString -replace '//', '//web:web@'

# Reinstall their packages under clients.
$seen.Reinstalled = Measure-Client (Split-Uri $uri) {
    ssh pg01 'DEBIAN_FRONTEND=noninteractive apt-get install -y --reinstall postgresql-15 postgresql-common'
}
$seen.KeptServer = $started[0] -eq (Invoke-Sql pg01 'SELECT pg_postmaster_start_time()')

$seen.Access = "$((Add-PgClusterAccess 'host shop web 10.9.0.0/16 scram-sha-256').Outcome)"

# The server of pg01 is still the one that Debian's unit has started.
$seen.Reboots = @(Measure-Reboot pg01 $uri)
$seen.FailedOver = (Invoke-PgFailover pg01 -Confirm:$false).NewPrimary
Wait-Healthy

# Change settings, and add a fourth node, which must get them too.
$seen.Changed = Measure-Client (Split-Uri $uri) {
    $null = Set-PgClusterSetting @{ max_connections = 150; work_mem = '9MB' } -Confirm:$false
}
$seen.Added = "$((Add-PgClusterNode pg04 -Install).Outcome)"
Wait-Healthy
$seen.Reboots += Measure-Reboot pg04 $uri -AsPrimary
$seen.Nodes = (Get-PgClusterNode | Where-Object State -EQ Running).Name
$seen.Values = $hosts + 'pg04' | ForEach-Object {
    Invoke-Sql $_ "SELECT setting || ' ' || sourcefile FROM pg_settings WHERE name = 'max_connections'"
}
$seen.Drift = @(Compare-PgClusterSetting | ForEach-Object { "$_" })

# The refusals that must leave new hosts as they are; then the tutorial, and the guides to backups and restores.
# It proves that those pages work as they are written, and give an encrypted cluster that passes its checks.

function Get-Refusal([string[]] $Node, [hashtable] $More = @{}) {
    "$(Get-ErrorOf { New-PgCluster shop -Node $Node -AllowFrom 10.0.0.0/24 @More })"
}

function Get-Disk {
    'pg01', 'pg02' | ForEach-Object { ssh $_ 'find /etc /usr /var/lib/apt /var/lib/dpkg /var/cache -printf "%p %T@\n" | sort' }
}

Mount-Repository
bed boot pg01 pg02 pg03 pg04
ssh pg04 ('for user in admin guest; do useradd -m $user; cp -r .ssh /home/$user; chown -R $user: /home/$user; done; ' +
    'echo "admin ALL=NOPASSWD: ALL" >/etc/sudoers.d/admin')

# The refusals and -WhatIf must change no file.
$disks = Get-Disk
ssh pg03 'mkdir -p /var/lib/postgresql/shop; touch /var/lib/postgresql/shop/PG_VERSION'
$seen.Refusals = [ordered]@{
    Unreachable = Get-Refusal pg01, pg02, pg05
    NoSudo      = Get-Refusal pg01, pg02, guest@pg04
    Data        = Get-Refusal pg01, pg02, pg03
    Version     = Get-Refusal pg01, pg02, admin@pg04 @{ PostgresVersion = 17 }
    Twice       = Get-Refusal pg01, pg02, other=10.0.0.12
}
ssh pg03 'rm -r /var/lib/postgresql'
$seen.Plan = (New-PgCluster shop -Node pg01, pg02, pg03 -AllowFrom 10.0.0.0/24 -WhatIf).Name
$seen.Changed = @(Compare-Object $disks (Get-Disk) -PassThru) + @(Get-ChildItem -Name)

# Follow the tutorial, and inspect its cluster.
. Invoke-Page (Get-Content -Raw "$Repository/docs/tutorial/first-cluster.md")
$uri = $shop.ConnectionString
Wait-Healthy
$seen.Steps = $shop.Report.Steps | Select-Object Name, ElapsedSeconds
$seen.Problems = Get-Problem
$seen.Errors = @('pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ journalctl --quiet --priority err })
$seen.Row = psql -XAtc 'SELECT id FROM orders' $uri
$seen.Encrypted = ssh (Get-PgCluster).Primary ('cd /; runuser -u postgres -- psql -XAtc ' +
    '"SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE client_addr << ''10.0.0.0/8'' ' +
    'AND host(client_addr) <> ''$(getent hosts $(hostname) | cut -d" " -f1)''"')
$seen.SecondSetup = (ssh pg01 pgcluster host setup --dry-run --json | ConvertFrom-Json).steps.Count
$seen.Status = "$(ssh (Get-PgCluster).Primary systemctl status pgcluster-supervise)"

# Connect from an address outside the allowed network.
ip address add 10.0.9.1/32 dev br0
ssh pg01 ip route add 10.0.9.1 dev eth0
ip route add 10.0.0.11 dev br0 src 10.0.9.1
$seen.Stranger = & {
    $PSNativeCommandUseErrorActionPreference = $false
    "$(psql -XAtc 'SELECT 1' (Split-Uri $uri).pg01 2>&1)"
}
ip route delete 10.0.0.11
$seen.NoBackups = "$((Test-PgCluster -Detailed | Where-Object Name -EQ BackupConfigured).Status)"

# Every pooler serves a new role and database, and obeys an access rule.
"CREATE ROLE crm LOGIN PASSWORD 'x'; CREATE DATABASE crm OWNER crm;" | ssh (Get-PgCluster).Primary 'cd /; runuser -u postgres -- psql -Xq'
Wait-Healthy
$crm = (Split-Uri $uri).Values -replace '//app@', '//crm:x@' -replace '/shop\?', '/crm?'
$seen.SecondDatabase = $crm | ForEach-Object { psql -XAtc 'SELECT current_database()' $_ }
$null = Add-PgClusterAccess 'host crm crm 10.0.0.1/32 reject' -Confirm:$false
$seen.Rejected = & {
    $PSNativeCommandUseErrorActionPreference = $false
    $crm | ForEach-Object { "$(psql -XAtc 'SELECT 1' $_ 2>&1)" }
}

# After the tutorial's failover, archiving begins on a timeline whose history file PostgreSQL does not archive.
$env:PGPASSFILE = (Get-Item shop/pgpass).FullName
$seen.Backups = . Invoke-Page (Get-Content -Raw "$Repository/docs/how-to/backups.md")
$seen.Proven = (Test-PgCluster -Detailed | Where-Object Name -EQ BackupProven).Evidence
$seen.WithBackups = Get-Problem

# Drop a table, and get it back with the guide.
Start-Sleep -Seconds 1
$before = Get-Date -Format 'HH:mm:ss.fff'
psql -Xc 'DROP TABLE orders' $uri
$seen.Restore = . Invoke-Page (Get-Content -Raw "$Repository/docs/how-to/restore.md").Replace('15:53', $before)
Wait-Healthy
$seen.Rows = psql -XAtc 'SELECT count(*) FROM orders' $uri
$seen.Left = @('pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ ls /var/lib/postgresql }) -match 'restore'
$seen.AfterRestore = Get-Problem

# Add a host through sudo, and make it the primary.
$seen.Added = "$((Add-PgClusterNode pg04 admin@pg04 -Install).Outcome)"
$seen.FailedOver = (Invoke-PgFailover pg04 -Confirm:$false).NewPrimary
Wait-Healthy

# A cluster whose databases need a second locale and a packaged extension gets new hosts in every way.
# It proves that the applications work on each new host, and keep their settings and access rules.

function Get-ApplicationResult([string] $Node) {
    $uri = Get-Uri (Get-Address $Node)
    Get-Output {
        psql -XAtqc "INSERT INTO networks VALUES ('10.1.0.0/16') RETURNING range >> '10.1.2.3'" $uri
        psql -XAtqc "SELECT min(name) FROM (VALUES ('z'), ('ä'), ('B')) AS names (name)" ($uri -replace '/shop\?', '/crm?')
    }
}

function Get-Setting {
    Invoke-AsPostgres "SELECT current_setting('max_connections') || ' ' || current_setting('lock_timeout')"
}

$ConfirmPreference = 'None'
$env:PGCLIENTENCODING = 'UTF8'
Mount-Repository
bed boot pg01 pg02 pg03
ssh pg01 'echo LANGUAGE=de_DE:de >>/etc/default/locale'
$null = New-PgCluster shop -Node pg01, pg02, pg03 -AllowFrom 10.0.0.0/24 -BackupRepository /mnt/backup/shop
Install-Application

# The error of the first query names the variables that it needs.
$hint = "$(Get-ErrorOf { Invoke-PgQuery 'SELECT 1' -ErrorAction Stop })"
[regex]::Matches($hint, "env:(\w+) = '(.*?)'") | ForEach-Object { Set-Item "env:$($_.Groups[1])" $_.Groups[2].Value }
$seen.QueryUser = (Invoke-PgQuery 'SELECT current_user::text AS name').name

# Only the primary has the locale and the extension, until Update-PgCluster installs them on the others.
ssh pg01 ('DEBIAN_FRONTEND=noninteractive apt-get install -qqy locales postgresql-15-ip4r && ' +
    'localedef --no-archive -i en_US -f UTF-8 en_US.UTF-8')
Invoke-AsPostgres ("CREATE DATABASE crm OWNER app TEMPLATE template0 LOCALE 'en_US.UTF-8'; " +
    'CREATE EXTENSION ip4r; SET ROLE app; CREATE TABLE networks (range ip4r)')
$null = Wait-PgClusterNode
$seen.Lacking = (Test-PgCluster -Detailed | Where-Object Status -EQ Failed).Node | Sort-Object -Unique
$seen.RefusedFailover = "$(Get-ErrorOf { Invoke-PgFailover pg02 })"
$null = Update-PgCluster
$seen.AfterUpdate = Get-Problem

# A colleague keeps a copy of the cluster directory, which becomes outdated.
Copy-Item shop colleague -Recurse
$null = Export-PgClusterCredential monitor -Role Reader -Path monitor
$seen.Outdated = @("$(Get-ErrorOf { Update-PgCluster -ConfigFile colleague/cluster.toml })")

# Replace the lost primary, and fail over to the new host.
bed wipe pg01
bed boot pg04
Wait-Until { (Get-PgCluster -ErrorAction Ignore).Primary -in 'pg02', 'pg03' } 'the automatic failover'
$null = Add-PgClusterNode pg04 -Install -Replace pg01
$seen.Results = @(Get-ApplicationResult pg04)
$null = Invoke-PgFailover pg04
$seen.Results += Get-ApplicationResult pg04
$seen.Outdated += "$(Get-ErrorOf { Update-PgCluster -ConfigFile colleague/cluster.toml -ExcludeNode pg01 })"

# A host changes its address.
ssh pg03 ('sed -i s/10.0.0.13/10.0.0.23/ /etc/network/interfaces; ' +
    'systemd-run --quiet --on-active=100ms --timer-property=AccuracySec=1ms systemctl reboot')
Wait-Until { Test-Program { ssh -o ConnectTimeout=1 10.0.0.23 true } } 'the new address'
$null = Add-PgClusterNode pg03 10.0.0.23 -Install -Replace pg03
$seen.Results += Get-ApplicationResult pg03
$seen.AfterMove = Get-Problem
$seen.MovedRules = ssh 10.0.0.23 'find /var/lib/postgresql -name pg_hba.conf -exec grep -ho "10.0.0..3/32" {} +' | Sort-Object -Unique

# Change settings and an access rule, and wait until the repository has them.
Invoke-AsPostgres "ALTER SYSTEM SET lock_timeout = '77s'"
$null = Set-PgClusterSetting @{ max_connections = 150 }
$null = Add-PgClusterAccess 'host crm all 10.0.0.99/32 reject'
$seen.Before = "$(Get-Setting) $((Get-PgClusterAccess | Where-Object Position).Rule)"
$segment = Invoke-AsPostgres 'SELECT pg_walfile_name(pg_switch_wal())'
Wait-Until { Test-Path "$env:BED/backup/shop/archive/shop/*/*/$segment-*" } 'the archiver'
Wait-Until {
    $writtenAt = (Get-Item "$env:BED/backup/shop/backup/shop/backup.info").LastWriteTimeUtc
    $writtenAt -gt (Get-PgClusterHistory)[0].StartedAt.UtcDateTime
} 'the rule in the repository'

# Lose all hosts and the cluster directory, and restore the cluster on new hosts.
bed wipe pg02 pg03 pg04
Move-Item shop/backup.passphrase passphrase
Get-PgClusterSession | Disconnect-PgCluster
Remove-Item shop -Recurse -Force
bed boot pg05 pg06 pg07
$fromBackup = @{ BackupRepository = '/mnt/backup/shop'; FromBackup = $true; PassphraseFile = 'passphrase' }
$null = New-PgCluster shop -Node pg05, pg06, pg07 -AllowFrom 10.0.0.0/24 @fromBackup -WarningVariable warnings
$seen.RestoreWarnings = @($warnings.Message)
Copy-Item shop/tls/ca.pem application
$seen.Results += Get-ApplicationResult pg06
$seen.After = "$(Get-Setting) $((Get-PgClusterAccess | Where-Object Position).Rule)"
$seen.Rows = Invoke-AsPostgres 'SELECT count(*) FROM networks'
$seen.AfterRestore = Get-Problem

# After a database move, no command may give the poolers another postgres.database.
Invoke-AsPostgres "ALTER TABLE networks ADD id serial PRIMARY KEY;`nCREATE DATABASE moved OWNER app"
$options = "sslmode=verify-full&sslrootcert=$PWD/shop/tls/ca.pem&passfile=$PWD/shop/pgpass"
$old, $new = 'shop', 'moved' | ForEach-Object { "postgresql://postgres@$(Get-Address (Get-PgCluster).Primary)/${_}?$options" }
$null = New-PgSwitchover $old $new -CopySchema
$seen.Move = "$((Start-PgSwitchover $old $new -Wait).Outcome)"
$seen.MovedTo = psql -XAtqc 'SELECT current_database()' (Get-Uri (Get-Address pg06))
(Get-Content shop/cluster.toml) -replace '^database = .*', 'database = "moved"' | Set-Content shop/cluster.toml
$seen.Renames = @(
    "$(Get-ErrorOf { Update-PgCluster })"
    "$(Get-ErrorOf { Repair-PgCluster })"
    "$(Get-ErrorOf { Remove-PgClusterNode pg07 -Uninstall })"
)

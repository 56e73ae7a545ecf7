# docs/how-to/backups.md and restore.md, from a new cluster without backups to a restored one.

$shared = New-Item -ItemType Directory "$env:BED/backup"
$env:BED_OPTIONS = "--bind=${shared}:/mnt/backup"
bed boot pg01 pg02 pg03
$shop = New-PgCluster shop -Node pg01, pg02, pg03 -AllowFrom 10.0.0.0/24
$env:PGPASSFILE = (Get-Item shop/pgpass).FullName
psql -Xc 'CREATE TABLE orders AS SELECT generate_series(1, 100) AS id' $shop.ConnectionString

# Archiving begins on a timeline whose history file PostgreSQL does not archive.
Move-Primary pg02
$seen.Backups = . Invoke-Page (Get-Content -Raw "$Repository/docs/how-to/backups.md")
$seen.Proven = (Test-PgCluster -Detailed | Where-Object Name -EQ BackupProven).Evidence
$seen.Problems = Get-Problem

Start-Sleep -Seconds 1
$before = Get-Date -Format 'HH:mm:ss.fff'
psql -Xc 'DROP TABLE orders' $shop.ConnectionString
$seen.Restore = . Invoke-Page (Get-Content -Raw "$Repository/docs/how-to/restore.md").Replace('14:03', $before)
Wait-Healthy
Move-Primary pg03
$seen.Rows = psql -XAtc 'SELECT count(*) FROM orders' $shop.ConnectionString
$seen.Left = @('pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ ls /var/lib/postgresql }) -match 'restore'
$seen.Finally = Get-Problem

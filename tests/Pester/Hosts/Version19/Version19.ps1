# PostgreSQL 19 from Debian's experimental suite: an upgrade from 18 and its rollback, and then a cluster that begins on 19.

. "$PSScriptRoot/../Equipment/Versions.ps1"

function Get-RowCount { Invoke-AsPostgres 'SELECT count(*) FROM orders' }

Mount-Repository
bed boot @hosts
Add-PackageSource $hosts version19
$null = New-PgCluster shop -Node $hosts -AllowFrom 10.0.0.0/24 -PostgresVersion 18 -BackupRepository /mnt/backup/upgraded
Install-Application
Initialize-Table

# The plan knows what 19 has changed.
$null = Set-PgClusterSetting max_locks_per_transaction 100
Invoke-AsPostgres 'CREATE ROLE legacy; ALTER ROLE legacy SET standard_conforming_strings = off'
$seen.Refusal = "$(Get-ErrorOf { Update-PgClusterVersion -To 19 -WhatIf })"
Invoke-AsPostgres 'DROP ROLE legacy'
$null = Update-PgClusterVersion -To 19 -WhatIf -WarningVariable warnings
$seen.Warnings = @($warnings.Message)

# The rollback node stays stopped, so the cluster does not become healthy.
$seen.Upgrade = Measure-Client @{ pg01 = Get-Uri (Get-Address pg01) } { Update-PgClusterVersion -To 19 } -Until { }
$seen.Upgraded = Invoke-AsPostgres 'SHOW server_version'
$seen.BackupAfterUpgrade = (Get-PgBackup -Last 1).MajorVersion
$null = Update-PgClusterVersion -Rollback -AllowDataLoss
Wait-Healthy
$seen.RolledBack = Get-ServerVersion
$seen.RowsAfterRollback = Get-RowCount

$null = Remove-PgCluster -RemoveData
Get-PgClusterSession | Disconnect-PgCluster
Remove-Item shop -Recurse -Force
$null = New-PgCluster shop -Node $hosts -AllowFrom 10.0.0.0/24 -PostgresVersion 19 -BackupRepository /mnt/backup/shop
Install-Application
Initialize-Table
$seen.Created = Get-ServerVersion
$seen.Failover = Measure-Task { Invoke-PgFailover pg02 }
$seen.PowerCut = Measure-Task -Stopped pg02 {
    bed cut pg02
    Wait-Until { (Get-PgCluster -ErrorAction Ignore).Primary -in 'pg01', 'pg03' } 'the automatic failover'
    bed boot pg02
}

$null = Backup-PgCluster
$seen.BackupTest = Test-PgBackup -Quiet
$null = Invoke-AsPostgres "SELECT pg_create_restore_point('before_drop')"
Invoke-AsPostgres 'DROP TABLE orders'
$null = Restore-PgCluster -RestorePoint before_drop
Wait-Healthy
$seen.RowsAfterRestore = Get-RowCount
$null = Complete-PgClusterRestore

# The workstation's pg_dump is too old to copy the schema.
Invoke-AsPostgres 'DROP TABLE writes; ALTER TABLE orders ADD PRIMARY KEY (id)'
Invoke-AsPostgres "CREATE DATABASE moved;`n\c moved`nCREATE TABLE orders (id int PRIMARY KEY)"
$options = "sslmode=verify-full&sslrootcert=$PWD/shop/tls/ca.pem&passfile=$PWD/shop/pgpass"
$old, $new = 'shop', 'moved' | ForEach-Object { "postgresql://postgres@$(Get-Address (Get-PgCluster).Primary)/${_}?$options" }
$null = New-PgSwitchover $old $new -Stop ReadOnly
$seen.Move = "$((Start-PgSwitchover $old $new -Wait).Outcome)"
$seen.RowsAfterMove = Invoke-AsPostgres "\c moved`nSELECT count(*) FROM orders"
$seen.Problems = @(Get-Problem)

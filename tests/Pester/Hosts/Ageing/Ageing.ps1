# One cluster ages under writers, until none of its first hosts, passwords and certificates remains.
# It proves that no replacement disturbs a client, and that no old credential is accepted afterwards.

$ConfirmPreference = 'None'
Mount-Repository
bed boot pg01 pg02 pg03
$null = New-PgCluster shop -Node pg01, pg02, pg03 -AllowFrom 10.0.0.0/24
Install-Application
$seen.Sizing = Invoke-AsPostgres 'SHOW shared_buffers'
$seen.FirstDrift = @(Get-Drift)

# Add backups and exported credentials, and keep a copy of the first credentials.
$seen.Backups = Measure-Task {
    Add-BackupSection
    Update-PgCluster
}
$seen.Export = Measure-Task {
    Export-PgClusterCredential ann -Role Operator
    Export-PgClusterCredential monitor
}
Copy-Item shop first -Recurse
$seen.Accepted = @(Get-AcceptingPort 10.0.0.11 first)

# Replace a lost host.
bed boot pg04
Move-Primary pg01
$seen.LostHost = Measure-Task {
    bed wipe pg03
    Add-PgClusterNode pg04 -Install -Replace pg03
} -Stopped pg03

# Replace a running host, which must keep only its data.
bed boot pg05
$seen.RunningHost = Measure-Task { Add-PgClusterNode pg05 -Install -Replace pg01 } -Stopped pg01
$installedFiles = '/etc/pgcluster /etc/etcd/* /var/lib/etcd/shop /usr/bin/pgcluster /var/lib/postgresql/shop/PG_VERSION'
$seen.Left = @(ssh pg01 "ls -d $installedFiles 2>/dev/null; pgrep -lu postgres,etcd; true")
bed wipe pg01

# Replace a host, and keep the name of its node.
bed boot pg06
$seen.SameName = Measure-Task { Add-PgClusterNode pg02 pg06 -Install -Replace pg02 } -Stopped pg02
bed wipe pg02

# Replace the passwords and certificates.
$seen.Credentials = Measure-Task { Update-PgCluster -NewCredentials }

# The application changes its password as docs/how-to/applications.md recommends.
$seen.SecondRole = Measure-Task {
    Invoke-AsPostgres "CREATE ROLE app_2 LOGIN PASSWORD 'second' IN ROLE app; ALTER ROLE app_2 SET role = app"
}
Set-Content application/pgpass '*:*:*:app_2:second'
$seen.FirstRole = Measure-Task {
    Invoke-AsPostgres 'ALTER ROLE app NOLOGIN'
    Get-PgActivity | Where-Object User -EQ app | Stop-PgActivity
    Add-PgClusterAccess 'host all app all reject'
}

# Search for remains of the first hosts and credentials, and then cut the power of each host.
$addresses = (Get-PgClusterNode).Host
$seen.Addresses = $addresses | Sort-Object
$seen.Members = Get-EtcdMember
$seen.StillAccepted = @(
    foreach ($directory in 'first', 'ann', 'monitor') {
        $addresses | ForEach-Object { Get-AcceptingPort $_ $directory }
    }
)
$seen.OldRules = @($addresses | ForEach-Object { ssh $_ cat /var/lib/postgresql/shop/pg_hba.conf }) -match '10\.0\.0\.1[123]/'
$seen.Drift = @(Get-Drift)
$null = Test-PgBackup
$seen.Problems = Get-Problem
$seen.Survived = $addresses | ForEach-Object { Test-HostLoss $_ }

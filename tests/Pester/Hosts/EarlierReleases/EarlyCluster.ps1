# New-PgCluster of a release before 0.4.0 creates a cluster, and Update-PgCluster takes it over.
# It proves that the update disturbs no client, corrects what that release left open, and still serves the old module.

function Get-ReaderAccess {
    (Invoke-Etcd monitor/etcd put, /pgcluster/shop/write-probe, x), "$(Get-AcceptingPort 10.0.0.11 monitor)"
}

function Get-StartLimit {
    (ssh pg03 systemctl show -P StartLimitIntervalUSec etcd pgbouncer pgcluster-supervise pgcluster-proxy@pg03) -ne ''
}

# The earlier release creates the cluster, and the certificates of a reader.
$ConfirmPreference = 'None'
Mount-Repository
bed boot pg01 pg02 pg03 pg04
Invoke-Previous @'
$null = New-PgCluster shop -Node pg01, pg02, pg03 -AllowFrom 10.0.0.0/24
'cluster-ca', 'etcd-ca' | ForEach-Object { $null = New-PgClusterCertificate shop/cluster.toml shop/$_ -Reader monitor }
'@
Install-Application
Copy-Item shop/cluster-ca/monitor monitor/tls -Recurse
Copy-Item shop/etcd-ca/monitor monitor/etcd -Recurse
$null = Connect-PgCluster shop/cluster.toml

# Record what that release allows and refuses.
$seen.Warned = Get-Problem
$seen.ReaderBefore = Get-ReaderAccess
Invoke-AsPostgres "CREATE ROLE crm LOGIN PASSWORD 'x'"
$seen.NewRoleBefore = Get-Output { psql -XAtc 'SELECT current_user' (Get-Uri 10.0.0.12 crm:x) }

$seen.SiteBefore = "$(Get-ErrorOf { Add-PgClusterNode pg04 -Install -Site b })"
bed wipe pg04

# Update the cluster under writers.
$seen.StartLimitsBefore = Get-StartLimit
$seen.Updated = Measure-Task { Update-PgCluster }
$seen.StartLimits = Get-StartLimit

# Version 0.2.0 left the default log_line_prefix. Follow the remedy of the warning.
if ((Get-Problem) -match 'log_line_prefix') {
    $null = Set-PgClusterSetting log_line_prefix '%m [%p] %q%u@%d %e '
    Wait-Until { -not ((Get-Problem) -match 'log_line_prefix') } 'the agents use the new prefix'
}
$seen.StoreRoles = "$((Test-PgCluster -Check StoreRoles -Detailed).Status)"
$seen.ReaderAfter = Get-ReaderAccess
$seen.Versions = (Get-PgClusterNode).AgentVersion
$seen.Problems = Get-Problem
$seen.Drift = @(Get-Drift)
$seen.ClearText = Get-Output { ssh pg01 "grep -rl $((Get-Content shop/pgpass)[-1].Split(':')[-1]) /etc" }
$seen.OldClient = Invoke-Previous '(Get-PgClusterNode -ConfigFile shop/cluster.toml).Name'

# etcd starts before its host has an address.
ssh pg03 'systemd-run --quiet --wait sh -c "ifdown eth0; systemctl restart etcd; sleep 15; ifup eth0"'
Wait-Healthy
$seen.EtcdAfterLateAddress = ssh pg03 systemctl is-active etcd

# docs/tutorial/first-cluster.md on new hosts, after the refusals that must leave them as they are; then the events of a host's life.

function Get-Refusal([string[]] $Node, [hashtable] $More = @{}) { "$(Get-ErrorOf { New-PgCluster shop -Node $Node -AllowFrom 10.0.0.0/24 @More })" }

function Get-Disk { 'pg01', 'pg02' | ForEach-Object { ssh $_ 'find /etc /usr /var/lib/apt /var/lib/dpkg /var/cache -printf "%p %T@\n" | sort' } }

bed boot pg01 pg02 pg03 pg04
ssh pg04 'for user in admin guest; do useradd -m $user; cp -r .ssh /home/$user; chown -R $user: /home/$user; done; echo "admin ALL=NOPASSWD: ALL" >/etc/sudoers.d/admin'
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

. Invoke-Page (Get-Content -Raw "$Repository/docs/tutorial/first-cluster.md")
$uri = $shop.ConnectionString
Wait-Healthy
$seen.Steps = $shop.Report.Steps | Select-Object Name, ElapsedSeconds
$seen.Problems = Get-Problem
$seen.Errors = @('pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ journalctl --quiet --priority err })
$seen.Row = psql -XAtc 'SELECT id FROM orders' $uri
$seen.Encrypted = ssh (Get-PgCluster).Primary 'cd /; runuser -u postgres -- psql -XAtc "SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE client_addr << ''10.0.0.0/8'' AND host(client_addr) <> ''$(getent hosts $(hostname) | cut -d" " -f1)''"'
$seen.SecondSetup = (ssh pg01 pgcluster host setup --dry-run --json | ConvertFrom-Json).steps.Count
$seen.Status = "$(ssh (Get-PgCluster).Primary systemctl status pgcluster-supervise)"
ip address add 10.0.9.1/32 dev br0
ssh pg01 ip route add 10.0.9.1 dev eth0
ip route add 10.0.0.11 dev br0 src 10.0.9.1
$seen.Stranger = & { $PSNativeCommandUseErrorActionPreference = $false; "$(psql -XAtc 'SELECT 1' (Split-Uri $uri).pg01 2>&1)" }
ip route delete 10.0.0.11
$seen.NoBackups = "$((Test-PgCluster -Detailed | Where-Object Name -EQ BackupConfigured).Status)"

"CREATE ROLE crm LOGIN PASSWORD 'x'; CREATE DATABASE crm OWNER crm;" | ssh (Get-PgCluster).Primary 'cd /; runuser -u postgres -- psql -Xq'
Wait-Healthy
$crm = (Split-Uri $uri).Values -replace '//app@', '//crm:x@' -replace '/shop\?', '/crm?'
$seen.SecondDatabase = $crm | ForEach-Object { psql -XAtc 'SELECT current_database()' $_ }
$null = Add-PgClusterAccess 'host crm crm 10.0.0.1/32 reject' -Confirm:$false
$seen.Rejected = & { $PSNativeCommandUseErrorActionPreference = $false; $crm | ForEach-Object { "$(psql -XAtc 'SELECT 1' $_ 2>&1)" } }

$seen.Reboots = @(Measure-Reboot pg01, pg02, pg03 $uri -AsPrimary)
$seen.Reboots += @(Measure-Reboot (Get-PgClusterNode | Where-Object Role -EQ Standby)[0].Name $uri)

$primary = (Get-PgCluster).Primary
scp $DebianPackage "${primary}:/tmp/"
$seen.Reinstalled = Measure-Client (Split-Uri $uri) {
    foreach ($package in 'postgresql-15', 'postgresql-common', 'pgbouncer', 'etcd-server', "/tmp/$($DebianPackage.Name)") {
        ssh $primary "DEBIAN_FRONTEND=noninteractive apt-get install -y --reinstall $package"
    }
} | Add-Member -PassThru -NotePropertyMembers @{ Host = $primary }
$seen.AfterUpdate = Get-Problem
$patchAndReboot = [regex]::Match((Get-Content -Raw "$Repository/docs/how-to/maintenance.md"), '(?s)## Minor updates.*?(```powershell.*?```)').Groups[1].Value
$seen.Patched = Measure-Client @{ all = $uri } { $ConfirmPreference = 'None'; Invoke-Page $patchAndReboot }
$seen.AfterPatch = Get-Problem
$primary = (Get-PgCluster).Primary

$postmaster = "head -n 1 /var/lib/postgresql/shop/postmaster.pid"
$before = ssh $primary $postmaster
$seen.Restarted = Measure-Client (Split-Uri $uri) { ssh $primary 'systemctl restart pgcluster-supervise; systemctl reload pgcluster-supervise' }
$null = Suspend-PgCluster 00:05:00 'work by hand'
Start-Sleep 2
ssh $primary 'systemctl stop pgcluster-supervise; systemctl start pgcluster-supervise'
$null = Resume-PgCluster
Wait-Healthy
$seen.KeptServer = $before -eq (ssh $primary $postmaster)
$seen.Stopped = Measure-Client (Split-Uri $uri) {
    ssh $primary 'systemctl reload pgcluster-supervise && systemctl stop pgcluster-supervise'
    $seen.StoppedState = "$(ssh $primary '/usr/lib/postgresql/15/bin/pg_controldata /var/lib/postgresql/shop | grep "cluster state"')"
    ssh $primary systemctl start pgcluster-supervise
}

Move-Primary pg01
$seen.PowerCut = Measure-Client @{ all = $uri } {
    bed cut pg01
    Wait-Until { (Get-PgClusterHistory -ErrorAction Ignore | Where-Object { $_.Kind -eq 'takeover' -and $_.OldPrimary -eq 'pg01' }) } 'the automatic failover'
    $count = { psql -XAtc 'SELECT count(*) FROM writes' (Split-Uri $uri).pg02 }
    $rows = & $count
    Wait-Until { (& $count) -ne $rows } 'the client to write while pg01 is off' -BudgetSec 20
    $seen.PoweredOnAt = [DateTimeOffset]::UtcNow.ToUnixTimeMilliseconds() / 1000
    bed boot pg01
}
$takeover = Get-PgClusterHistory | Where-Object Kind -EQ takeover | Select-Object -First 1
$seen.PromotedAt = $takeover.StartedAt.ToUnixTimeMilliseconds() / 1000 + ($takeover.Steps | Where-Object Name -EQ promote).StartedSeconds

$seen.Added = "$((Add-PgClusterNode pg04 admin@pg04 -Install).Outcome)"
$seen.FailedOver = (Invoke-PgFailover pg04 -Confirm:$false).NewPrimary
Wait-Healthy

$rows = psql -XAtc 'SELECT count(*) FROM writes' $uri
$hosts = 'pg01', 'pg02', 'pg03', 'pg04'
$hosts | ForEach-Object { ssh $_ 'systemd-run --quiet --on-active=1s --timer-property=AccuracySec=1ms systemctl poweroff' }
Wait-Until { -not (Test-Path "$env:BED_CGROUP/pg0?") } 'every host to power off'
$seen.LeftRunning = $hosts | ForEach-Object { Test-Path "$env:BED/$_/upper/var/lib/postgresql/shop/postmaster.pid" }
bed boot @hosts
Wait-Healthy
$seen.RowsKept = $rows -eq (psql -XAtc 'SELECT count(*) FROM writes' $uri)
$seen.Finally = Get-Problem

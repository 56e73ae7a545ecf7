# A cluster with a virtual address and backups goes through the other features, and then loses the holder in each way.
# It proves that the address moves only when its holder cannot serve, and that the connections of every driver are then reset.

. "$PSScriptRoot/../Equipment/Drivers.ps1"
. "$PSScriptRoot/../Equipment/Holders.ps1"

# Causes a fault on $holder under the drivers, waits for the address to move, and repairs the fault.
function Measure-Loss([string] $Name, [scriptblock] $Fault, [scriptblock] $Repair = {}) {
    Write-Information $Name -InformationAction Continue
    $holder = Get-Holder
    $clients = Measure-Driver ($address -replace '.*:.*', '[$0]') {
        & $Fault
        Wait-Move $holder
    }
    $during = Get-Holder
    $null = & $Repair
    Wait-Healthy
    $seen.Losses[$Name] = @{
        Clients = $clients
        Before  = $holder
        After   = @(Get-Holder)
        Shown   = (Get-PgCluster).VirtualAddressHolder
        During  = $during
    }
}

# Runs an action that ends the address while each driver awaits a response. Returns the first error of each within ten seconds.
function Get-DriverError([scriptblock] $Action) {
    $clients = Start-Driver ($address -replace '.*:.*', '[$0]') awaiting
    foreach ($client in $clients) {
        Wait-Until { Get-DriverLine $client ok } "$($client.Driver) to connect"
    }
    $null = & $Action
    $deadline = (Get-Date).AddSeconds(10)
    Wait-Until { (Get-Date) -gt $deadline -or -not $clients.Where{ -not (Get-DriverLine $_ error) } } 'the errors'
    $clients | ForEach-Object { "$($_.Driver): $(Get-DriverLine $_ error | Select-Object -First 1)" }
    $clients.Process.Kill()
    $null = Invoke-AsPostgres "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
}

$ConfirmPreference = 'None'
$hosts = 'pg01', 'pg02', 'pg03'
$address = '10.0.0.10'
Mount-Repository
bed boot @hosts

# The servers map the archive of the locales when they start.
$hosts | ForEach-Object {
    ssh $_ ('apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qqy locales >/dev/null && ' +
        'echo de_DE.UTF-8 UTF-8 >/etc/locale.gen && locale-gen')
}

# An address that is in use, and one outside the network, are refused.
$seen.Refusals = '10.0.0.1', '10.0.1.10' | ForEach-Object {
    "$(Get-ErrorOf { New-PgCluster shop -Node $hosts -AllowFrom 10.0.0.0/24 -VirtualAddress $_ })"
}
$shop = New-PgCluster shop -Node $hosts -AllowFrom 10.0.0.0/24, fd00::/64 -VirtualAddress $address -BackupRepository /mnt/backup/shop
$seen.Strings = $shop.ConnectionString, (Get-PgConnectionString Jdbc -WarningAction Stop), (Get-PgConnectionString Npgsql)
Install-Application
$env:PGPASSFILE = "$PWD/application/pgpass"
psql -Xqc 'CREATE TABLE writes (writer text, id int)' $shop.ConnectionString
$seen.Problems = Get-Problem
$holder = Get-Holder
$seen.Holder = $holder
$seen.Capabilities = ssh $holder ('for pid in $(pgrep -u postgres); do grep -hs -e CapPrm -e CapAmb /proc/$pid/status; done | ' +
    'cut -f2 | sort -u')
$seen.Hellos = ssh $holder ('env $(grep -z ^OPENSSL_CONF= /proc/$(pgrep -x pgbouncer)/environ | tr -d "\0") ' +
    'openssl s_client -starttls postgres -msg $(hostname):5432 </dev/null 2>&1 | grep -c ClientHello')

# Another program adds the address to a second host.
$other = ($hosts -ne $holder)[0]
ssh $other "ip address add $address/32 dev lo"
$seen.Duplicate = @(Get-Problem) -match '^VirtualAddress Failed'
ssh $other "ip address delete $address/32 dev lo"
Wait-Healthy

# The address stays through a planned failover, an upgrade of the daemons, an outage of etcd and a restore.
$readOnly = Get-PgConnectionString -ReadOnly -User app
$seen.Changes = Get-AddressChange {
    $seen.Undisturbed = Measure-Driver $address -States sending, idle {
        $report = Start-ThreadJob { psql -XAtc 'SELECT pg_is_in_recovery()' -c 'SELECT pg_sleep(15)' -c 'SELECT 1' $using:readOnly 2>&1 }
        Wait-Until { Get-PgClusterNode | Get-PgActivity | Where-Object Query -Match pg_sleep } 'the report'
        $seen.Failover = "$((Invoke-PgFailover).Outcome) while the report was $($report.State)"
        $seen.Report = "$(Receive-Job $report -Wait)"
        Wait-Healthy
        $reads = Start-ThreadJob {
            while (-not (Test-Path "$using:PWD/updated")) {
                psql -XAtc 'SELECT pg_is_in_recovery()' $using:readOnly
            }
        }
        Update-PgDaemon
        New-Item updated
        $seen.Reads = Receive-Job $reads -Wait | Select-Object -Unique
        ssh $holder 'systemctl kill --signal=KILL "pgcluster-address@*"; systemctl restart pgcluster-supervise'
        Wait-Healthy
        $hosts | ForEach-Object { ssh $_ systemctl stop etcd }
        Start-Sleep 12
        $hosts | ForEach-Object { ssh $_ systemctl start etcd }
        Wait-Healthy
    }
    Restore-PgCluster -To latest
    Complete-PgClusterRestore
    Wait-Healthy
}

# The holder is lost in each way.
$seen.Losses = [ordered]@{}
Move-Primary (Get-Holder)
Measure-Loss 'a power cut' { bed cut $holder } { bed boot $holder }

# The clients' own firewall tracks their connections, as NAT does.
nft ('add table inet clients; add chain inet clients input { type filter hook input priority 0; }; ' +
    'add rule inet clients input ct state invalid drop')
Measure-Loss 'an isolation behind a stateful firewall' { ip link set $holder nomaster } {
    Wait-Until { (Get-Holder) -notcontains $holder } 'the release'
    ip link set $holder master br0
}
nft delete table inet clients

# A long query would prevent the planned failover of a rebooting primary.
Move-Primary ($hosts -ne (Get-Holder))[0]
Measure-Loss 'a reboot' { Restart-BedHost $holder }
$seen.History = (Get-PgClusterHistory | Where-Object Kind -EQ move-address).Why

# The agents still reach each other, so only a client notices that the holder's pooler is cut off.
Move-Primary ($hosts -ne (Get-Holder))[0]
$holder = Get-Holder
$primary = (Get-PgCluster).Primary
$clients = Measure-Driver $address -States sending {
    Block-Packet $primary "ip saddr $((Get-PgClusterNode $holder).Host) tcp dport 5432"
    Wait-Move $holder
}
Wait-Until { ($seen.CutOff = @(Get-Problem) -match '^ClientProbe Failed') } 'the probe to fail'
Unblock-Packet $primary

# The pooler's abandoned clients wait until it retries its login. Until then, ClientErrors can pass now and still fail in the next step.
Wait-Until { (Get-PgPooler $holder).ClientsWaiting -eq 0 } 'the pooler to serve its waiting clients'
Wait-Healthy
$seen.CutOffPooler = @{ Clients = $clients; Before = $holder; After = @(Get-Holder) }
Write-Information "the clients of the pooler that was cut off waited $($clients.GapSeconds) s" -InformationAction Continue

# One firewall lacks the rule for the applications, and then all have a rule only for their own address.
$other = ($hosts -ne (Get-Holder))[0]
$seen.Walled = $other
Block-Packet $other 'ip saddr 10.0.0.1 tcp dport 6432'
$seen.BehindFirewall = @(Get-Problem) -match ' Failed'
Unblock-Packet $other
$hosts | ForEach-Object { Block-Packet $_ "ip saddr 10.0.0.1 ip daddr $address" }
$seen.AddressBehindFirewall = @(Get-Problem) -match ' Failed'
$hosts | ForEach-Object { Unblock-Packet $_ }

# The holder's firewall admits the applications, but not the cluster's hosts.
$holder = Get-Holder
$seen.Closed = $holder
Block-Packet $holder 'iifname eth0 ip saddr 10.0.0.11-10.0.0.13 tcp dport 6432'
$seen.ClosedToHosts = @(Get-Problem) -match '^VirtualAddress Failed'
Unblock-Packet $holder

Write-Information 'a standby loses a locale' -InformationAction Continue
Invoke-AsPostgres "CREATE DATABASE crm OWNER app TEMPLATE template0 LOCALE 'de_DE.UTF-8'"
Wait-Healthy
$standby = ($hosts -ne (Get-PgCluster).Primary)[0]
ssh $standby 'sed -i "s/^de_DE/# &/" /etc/locale.gen && locale-gen'
$deadline = (Get-Date).AddSeconds(15)
Wait-Until { (Get-Date) -gt $deadline -or -not (Test-PgCluster) } 'a check to fail'
$seen.Locale = @{
    Host     = $standby
    Problems = @(Get-Problem) -match ' Failed'
    Session  = Get-Output { ssh $standby 'cd /; runuser -u postgres -- psql -XAtc "SELECT current_database()" crm' }
    Restart  = "$(try { $null = Restart-PgClusterNode $standby -ErrorAction Stop } catch { $_ })"
}
ssh $standby 'sed -i "s/^# de_DE/de_DE/" /etc/locale.gen && locale-gen'
Invoke-AsPostgres 'DROP DATABASE crm WITH (FORCE)'
Wait-Healthy

# The holder's pooler loses its users.
$holder = Get-Holder
$seen.WithoutUsers = $holder
ssh $holder "systemctl stop pgcluster-proxy@$holder; truncate -s 0 /etc/pgbouncer/*.users; systemctl reload pgbouncer"
Wait-Move $holder
Wait-Until { ($seen.RefusedProbe = @(Get-Problem) -match '^ClientProbe Failed') } 'the probe to fail'
ssh $holder "systemctl start pgcluster-proxy@$holder"
Wait-Healthy

# A callback is refused until every host has its program.
(Get-Content shop/cluster.toml) -replace '^ip = .*', "`$0`ncallback = ['/opt/move', '-c', 'echo `$`$* >>/tmp/events', 'callback']" |
    Set-Content shop/cluster.toml
$seen.WithoutCallback = "$(Get-ErrorOf { Update-PgCluster })"
$hosts | ForEach-Object { ssh $_ ln -s /bin/sh /opt/move }
$null = Update-PgCluster

# Of the two standbys, the one that misses the change would be preferred for its name.
Write-Information 'the address changes while a host is down' -InformationAction Continue
$holder = Get-Holder
Move-Primary $holder
$stale, $current = $hosts -ne $holder
bed cut $stale
ip address add fd00::1/64 dev br0 nodad
$holder, $current | ForEach-Object { ssh $_ "ip address add fd00::1$($_[-1])/64 dev eth0 nodad" }
(Get-Content shop/cluster.toml) -replace '^ip = .*', "ip = 'FD00:0::10'" | Set-Content shop/cluster.toml
$seen.Undeployed = "$(Get-PgConnectionString -ConfigFile shop/cluster.toml 3>&1)"
$seen.ChangeErrors = Get-DriverError {
    $seen.ChangeWarning = "$(Update-PgCluster -ExcludeNode $stale 3>&1 | Where-Object { $_ -is [Management.Automation.WarningRecord] })"
}
$seen.ChangeEvents = ssh $holder cat /tmp/events
$address = 'fd00::10'
bed boot $stale
ssh $stale "ip address add fd00::1$($stale[-1])/64 dev eth0 nodad"
$null = Wait-PgClusterNode -Timeout 2m
$seen.Missed = @{ Host = $stale; Expected = $current; Problems = @(Get-Problem) -match '^VirtualAddress Failed' }
$holder = Get-Holder
ssh $holder systemctl stop pgbouncer
$seen.Missed.Seconds = (Measure-Command { Wait-Move $holder }).TotalSeconds
$seen.Missed.Holders = @(Get-Holder) -ne $holder
$seen.Missed.FormerHolders = @(& {
    $address = '10.0.0.10'
    Get-Holder
})
ssh $holder systemctl start pgbouncer

# The same update restores a deleted setting of etcd.
ssh $current 'sed -i /^ETCD_LISTEN_PEER_URLS=/d /etc/default/etcd'
$null = Update-PgCluster
$seen.PeerUrls = Get-Output { ssh $current grep ^ETCD_LISTEN_PEER_URLS= /etc/default/etcd }
$seen.Drift = @(Get-Drift)
Wait-Healthy
Measure-Loss 'a hung pooler, with IPv6' { ssh $holder 'pkill -STOP pgbouncer' } { ssh $holder 'pkill -CONT pgbouncer' }
$seen.Events = $seen.Losses[-1].Before, (Get-Holder) | ForEach-Object { ssh $_ tail -n 1 /tmp/events }
$seen.FormerAddress = & {
    $address = '10.0.0.10'
    @(Get-Holder)
}
Move-Primary ($hosts -ne (Get-Holder))[0]
Measure-Loss 'a removal' { Remove-PgClusterNode $holder -Uninstall }
$seen.LastMove = (Get-PgClusterHistory | Where-Object Kind -EQ move-address)[0].Why

# The address's network moves to an interface whose other end is down.
$holder = Get-Holder
$seen.Unlinked = $holder
$own = "fd00::1$($holder[-1])/64"
ssh $holder ("ip link add unplugged type veth; ip address add $own dev unplugged nodad; " +
    "ip link set unplugged up; ip address delete $own dev eth0")
Wait-Move $holder
$seen.WithoutLink = @(Get-Problem) -match '^VirtualAddress Failed'
ssh $holder "ip address add $own dev eth0 nodad; ip link delete unplugged"

# The other node loses the helper that would add the address.
ssh (Get-PgClusterNode | Where-Object Name -NE (Get-Holder)).Name 'systemctl stop pgcluster-address.socket "pgcluster-address@*"'
Wait-Until { ($seen.WithoutHelper = @(Get-Problem) -match '^VirtualAddress Failed.*pgcluster-address') } 'a check to fail'
ssh (Get-PgClusterNode | Where-Object Name -NE (Get-Holder)).Name systemctl start pgcluster-address.socket

# The standby's isolation lengthens the failover time, so the primary outlasts the cut between the nodes through the witness.
Write-Information 'two nodes lose contact' -InformationAction Continue
$nodes = (Get-PgClusterNode).Name
bed boot pg04
Wait-Healthy
$null = Add-PgClusterNode pg04 -Install -Witness
$holder = Get-Holder
Move-Primary $holder
$standby = ($nodes -ne $holder)[0]
ip link set $standby nomaster
Start-Sleep 12
ip link set $standby master br0
Wait-Healthy
$seen.Split = @{ Holder = $holder; FailoverTime = "$((Get-PgCluster).FailoverTime)" }
$seen.Split.Changes = Get-AddressChange {
    Block-Packet $holder "ip saddr 10.0.0.1$($standby[-1])"
    Block-Packet $holder "ip6 saddr fd00::1$($standby[-1])"
    Start-Sleep 20
    $seen.Split.Primary = (Get-PgCluster).Primary
    Unblock-Packet $holder
}
Wait-Healthy

Write-Information 'the address is removed' -InformationAction Continue
$holder = Get-Holder
(Get-Content shop/cluster.toml) -notmatch '^(\[virtual_address]|ip = |callback = )' | Set-Content shop/cluster.toml
$seen.Removal = @{ Errors = Get-DriverError { Update-PgCluster } }
$seen.Removal.Holders = @(Get-Holder)
$seen.Removal.Event = ssh $holder tail -n 1 /tmp/events

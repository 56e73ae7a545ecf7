# One cluster has its own directories and ports, an external etcd, an external certificate, HAProxy, and an address on the primary for
# logins by LDAP and Kerberos. It goes through every task of its life with one command each.

. "$PSScriptRoot/../Equipment/Versions.ps1"
. "$PSScriptRoot/CompanyServices.ps1"

function Write-PreparedFile([int[]] $Numbers = (1, 2, 3), [string] $Namespace = '/pgcluster/shop') {
    $nodes = foreach ($n in $Numbers) {
        '[[nodes]]', "name = 'pg0$n'", "host = '10.0.0.1$n'", "status = '10.0.0.1${n}:8008'"
        "data_directory = '/srv/data'", "wal_directory = '/srv/wal'"
        '[[poolers]]', "node = 'pg0$n'", 'port = 6543'
    }
    Set-Content shop.toml @(
        '[cluster]', "name = 'shop'"
        '[ownership]', "etcd = 'external'"
        '[etcd]', "endpoints = ['https://10.0.0.1:2379', 'https://10.0.0.2:2379', 'https://10.0.0.3:2379']", "namespace = '$Namespace'"
        "ca_file = 'company/ca.pem'", "user = 'shop'", "password_file = 'company/etcd.password'"
        '[certificate]', "cert_file = 'company/shop.pem'", "key_file = 'company/shop.key'", "ca_file = 'company/ca.pem'"
        "names = ['shop.example.com', 'pool.example.com']", "domain = 'db.example.com'"
        '[postgres]', "allow_from = ['10.0.0.0/24']", "locale = 'en_US.UTF-8'", "packages = ['postgresql-17-cron']"
        '[virtual_address]', "ip = '10.0.0.10'", "follows = 'primary'"
        '[backup]', "repository = '/mnt/backup/shop'"
        $nodes
    )
}

function Get-CompanyUri([string] $Login, [string] $Server) {
    "postgresql://$Login@$Server/shop?sslmode=verify-full&sslrootcert=$PWD/company-ca.pem&passfile=$PWD/application/pgpass" +
    '&connect_timeout=10&tcp_user_timeout=10000&gssencmode=disable'
}

# Who is logged in, and on which server, by LDAP and by Kerberos.
function Get-Login {
    foreach ($login in 'ann:in-the-directory', 'analyst') {
        Get-Output { psql -XAtc 'SELECT system_user, pg_is_in_recovery()' (Get-CompanyUri $login shop.example.com) }
    }
}

# Runs a task under a client of HAProxy, and then tries both logins.
function Measure-Company([string] $Name, [scriptblock] $Task, [scriptblock] $Until = { Wait-Healthy }) {
    Write-Information "$Name" -InformationAction Continue
    $seen[$Name] = Measure-Client @{ haproxy = Get-CompanyUri app pool.example.com:6543 } $Task -Until $Until
    $seen[$Name] | Add-Member -NotePropertyMembers @{ Logins = @(Get-Login) }
}

# The serial number of the certificate that each port presents.
function Get-ServedSerial {
    foreach ($port in (Get-PgClusterNode).Host | ForEach-Object { "${_}:5432", "${_}:6543" }) {
        sh -c "openssl s_client -starttls postgres -connect $port </dev/null 2>/dev/null | openssl x509 -noout -serial"
    }
}

function Initialize-Host([string] $Name) {
    bed boot $Name
    Add-PackageSource $Name trixie
    Copy-Keytab $Name
    ssh $Name 'chmod 644 /etc/postgres.keytab'
}

Initialize-CompanyName
Start-CompanyEtcd
Start-CompanyDirectory
Start-CompanyRealm
Mount-Repository
$hosts | ForEach-Object { Initialize-Host $_ }

# Mistakes are refused before any host changes.
Write-PreparedFile
New-CompanyCertificate -Days 365 -For DNS:shop.example.com
$seen.Refusals = @("$(Get-ErrorOf { New-PgCluster -FromFile shop.toml })")
New-CompanyCertificate -Days 365 -For $CompanyNames
$seen.Refusals += "$(Get-ErrorOf { New-PgCluster -FromFile shop.toml })"
New-CompanyCertificate -Days 20
Write-PreparedFile -Namespace /service/other
$seen.Refusals += "$(Get-ErrorOf { New-PgCluster -FromFile shop.toml })"
$seen.Touched = @($hosts | ForEach-Object { ssh $_ 'ls -d /etc/pgcluster 2>/dev/null || true' })

Write-PreparedFile
$null = New-PgCluster -FromFile shop.toml
Install-Application
Start-CompanyBalancer
$seen.Strings = (Get-PgConnectionString), (Get-PgConnectionString -Direct)
$seen.AtFirst = @(Get-Problem)
Invoke-AsPostgres 'CREATE ROLE ann LOGIN; CREATE ROLE analyst LOGIN; CREATE TABLE writes (writer text, id int); GRANT ALL ON writes TO app'
$null = Set-PgClusterSetting @{ krb_server_keyfile = '/etc/postgres.keytab' }
$null = Add-PgClusterAccess -UserMap 'staff bob@EXAMPLE.COM analyst'
$null = Add-PgClusterAccess -Position 1 -Rule @(
    'hostssl shop ann 10.0.0.1/32 ldap ldapserver=10.0.0.1 ldapprefix="cn=" ldapsuffix=",dc=example,dc=com"'
    'hostssl shop analyst 10.0.0.1/32 gss map=staff'
)
$seen.WrongPassword = Get-Output { psql -Xc 'SELECT 1' (Get-CompanyUri ann:wrong shop.example.com) }

# The company's CA gives no access to the agents.
$identity = '--cert', 'company/shop.pem', '--key', 'company/shop.key'
$seen.ReachesAgent = Test-Program { curl -sSk --noproxy 10.0.0.11 --max-time 10 @identity https://10.0.0.11:8433/health }

# A renewal in the directory, and one that another tool makes on a host.
Measure-Company Renewal {
    New-CompanyCertificate -Days 365
    Update-PgCluster -FromFile shop.toml
    $seen.Renewed = "$(Get-ServedSerial | Select-Object -Unique)" -eq (openssl x509 -noout -serial -in leaf.pem)
    New-CompanyCertificate -Days 366
    'shop.key', 'shop.pem' | ForEach-Object { Get-Content "company/$_" | ssh pg01 "cat >/etc/pgcluster/company/$_" }
    $serial = openssl x509 -noout -serial -in leaf.pem
    Wait-Until { @(Get-ServedSerial | Where-Object { $_ -eq $serial }).Count -eq 2 } 'the daemons of pg01 to load the new file'
}

# Another tool installs a certificate without the names on every host, and the programs reload for another reason.
Measure-Company WrongRenewal {
    $served = Get-ServedSerial
    New-CompanyCertificate -Days 365 -For DNS:other.example.com
    foreach ($name in $hosts) {
        'shop.key', 'shop.pem' | ForEach-Object { Get-Content "company/$_" | ssh $name "cat >/etc/pgcluster/company/$_" }
    }
    Wait-Until { ssh pg01 'journalctl -u pgcluster-supervise | grep "Could not reload.*not valid for" || true' } 'the agent to reject it'
    $null = Invoke-OnHost $hosts 'kill -HUP $(head -1 /srv/data/postmaster.pid) && systemctl reload pgbouncer'
    $seen.WhileWrong = @(Get-Problem)
    $seen.KeptCertificate = "$(Get-ServedSerial)" -eq "$served"
    New-CompanyCertificate -Days 365
    Update-PgCluster -FromFile shop.toml
}

Measure-Company Failover { Invoke-PgFailover pg02 }
Measure-Company PowerCut { bed wipe pg02 } -Until {
    Wait-Until { (Get-PgCluster -ErrorAction Ignore).Primary -in 'pg01', 'pg03' } 'the automatic failover'
    Wait-Until { -not ((Get-Login) -notmatch '\|f$') } 'the address'
}
Initialize-Host pg04
$hosts = 'pg01', 'pg03', 'pg04'
Measure-Company Replacement { Add-PgClusterNode pg04 -Install -Replace pg02 }
Write-PreparedFile -Numbers 1, 3, 4
Measure-Company OnNewHost { Invoke-PgFailover pg04 }

# A restore discards the commits after its target on purpose. Those before it must stay.
Invoke-AsPostgres 'CREATE TABLE kept AS SELECT 1'
Measure-Company Restore {
    Invoke-AsPostgres 'CREATE TABLE earlier AS TABLE writes'
    $null = Invoke-AsPostgres "SELECT pg_create_restore_point('before_drop')"
    Invoke-AsPostgres 'DROP TABLE kept'
    Restore-PgCluster -RestorePoint before_drop
    $restoredRows = Invoke-AsPostgres 'SELECT count(*) FROM writes'
    Wait-Until { (Invoke-AsPostgres 'SELECT count(*) FROM writes') -ne $restoredRows } 'the client to write again'
}
$seen.Restored = Invoke-AsPostgres 'TABLE kept'
$seen.MissingAfterRestore = Invoke-AsPostgres 'SELECT count(*) FROM (TABLE earlier EXCEPT TABLE writes) missing'
$null = Complete-PgClusterRestore

Measure-Company Credentials { Update-PgCluster -NewCredentials }
Add-PackageSource $hosts sid
Clear-ColumnOption
Measure-Company Upgrade {
    Update-PgClusterVersion -To 18 -SkipRehearsal
    Complete-PgClusterUpgrade

    # The packages of PostgreSQL 18 bring a newer libc. No index has text.
    'shop', 'postgres', 'template1' | ForEach-Object { Invoke-AsPostgres "ALTER DATABASE $_ REFRESH COLLATION VERSION" }
}
$seen.Versions = Get-ServerVersion
$seen.Wal = @($hosts | ForEach-Object { ssh $_ readlink /srv/data/pg_wal })
$seen.Drift = @(Get-Drift)
$seen.AtLast = @(Get-Problem)
$seen.Etcd = "$(Invoke-CompanyEtcd user list) $(Invoke-CompanyEtcd get --print-value-only /service/other/leader)"

# The cluster returns to its own certificate, which gets the DNS names, and then to the company's. The client trusts both CAs meanwhile,
# and the poolers' templates are edited.
Get-Content shop/tls/ca.pem | Add-Content company-ca.pem
(Get-Content shop.toml) -notmatch "^(cert|key)_file" -join "`n" -replace "(?<=\[certificate\]\n)ca_file.*" | Set-Content own.toml
$null = Invoke-OnHost $hosts "sed -i 's/^default_pool_size.*/default_pool_size = 11/' /etc/pgbouncer/*.template"
Measure-Company OwnCertificate { Update-PgCluster -FromFile own.toml }
Measure-Company ExternalAgain { Update-PgCluster -FromFile shop.toml }

# A CA that certifies no addresses needs the operator's word, before the certificate changes.
function Get-ServerVerification { ssh pg03 'grep ^server_tls_sslmode /etc/pgbouncer/pgbouncer.ini' }
$seen.Verification = @(Get-ServerVerification)
(Get-Content shop.toml) -replace '^domain = .*', "`$0`nverify_address = false" | Set-Content waived.toml
Measure-Company WithoutAddresses {
    Update-PgCluster -FromFile waived.toml
    New-CompanyCertificate -Days 365 -For $CompanyNames
    Update-PgCluster -FromFile waived.toml
    Invoke-PgFailover
}
$seen.Verification += Get-ServerVerification
$seen.Trusted = @($hosts | ForEach-Object { ssh $_ 'grep -c BEGIN /etc/pgcluster/company/ca.pem' })

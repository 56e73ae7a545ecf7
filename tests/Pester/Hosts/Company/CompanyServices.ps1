# The services that a company has before it gets a cluster: a CA, DNS names, a shared etcd, OpenLDAP, MIT Kerberos and HAProxy. They run on
# the workstation.

. "$PSScriptRoot/../Equipment/Certificates.ps1"

$CompanyNames = 'DNS:*.db.example.com', 'DNS:shop.example.com', 'DNS:pool.example.com'
$CompanyAddresses = 1..4 | ForEach-Object { "IP:10.0.0.1$_" }

# Issues the cluster's certificate from an intermediate CA.
function New-CompanyCertificate([int] $Days, [string[]] $For = $CompanyNames + $CompanyAddresses) {
    New-Certificate leaf issuing-ca $For -Subject /CN=shop.example.com -Days $Days
    Get-Content leaf.pem, issuing-ca.pem | Set-Content company/shop.pem
    Copy-Item leaf.key company/shop.key
}

function Initialize-CompanyName {
    $null = New-Item -ItemType Directory company
    New-Authority company-ca
    New-Authority issuing-ca -Issuer company-ca
    Copy-Item company-ca.pem company/ca.pem
    Add-Content /etc/hosts '10.0.0.10 shop.example.com', '10.0.0.1 pool.example.com'
    Add-Content /etc/hosts (1..4 | ForEach-Object { "10.0.0.1$_ pg0$_.db.example.com" })
}

function Invoke-CompanyEtcd {
    env -i /usr/bin/etcdctl --endpoints https://10.0.0.1:2379 --cacert company-ca.pem --user root:root @args
}

# Three members with TLS. The login shop may use only the prefix of that cluster.
function Start-CompanyEtcd {
    $addresses = '10.0.0.1', '10.0.0.2', '10.0.0.3'
    $addresses[1..2] | ForEach-Object { ip address add "$_/24" dev br0 }
    New-Certificate etcd company-ca ($addresses | ForEach-Object { "IP:$_" })
    $members = ($addresses | ForEach-Object { "$_=http://${_}:2380" }) -join ','
    foreach ($address in $addresses) {
        $options = @(
            "--name=$address", "--data-dir=etcd-$address", "--initial-cluster=$members", '--auto-compaction-retention=1h', '--pre-vote'
            "--listen-peer-urls=http://${address}:2380", "--initial-advertise-peer-urls=http://${address}:2380"
            "--listen-client-urls=https://${address}:2379", "--advertise-client-urls=https://${address}:2379"
            '--cert-file=etcd.pem', '--key-file=etcd.key'
        )
        Start-Process etcd $options -RedirectStandardError "etcd-$address.log"
    }
    Wait-Until { Test-Program { Invoke-CompanyEtcd user add root:root } } 'etcd'
    $null = Invoke-CompanyEtcd user add shop:secret
    $null = Invoke-CompanyEtcd role add shop
    $null = Invoke-CompanyEtcd role grant-permission shop --prefix readwrite /pgcluster/shop/
    $null = Invoke-CompanyEtcd user grant-role shop shop
    $null = Invoke-CompanyEtcd put /service/other/leader other-1
    $null = Get-Output { Invoke-CompanyEtcd auth enable }
    Set-Content company/etcd.password secret
}

# The directory has the user ann.
function Start-CompanyDirectory {
    $null = New-Item -ItemType Directory ldap
    Set-Content slapd.conf @(
        'include /etc/ldap/schema/core.schema', 'modulepath /usr/lib/ldap', 'moduleload back_mdb'
        'database mdb', 'suffix dc=example,dc=com', "directory $PWD/ldap"
    )
    @(
        'dn: dc=example,dc=com', 'objectClass: dcObject', 'objectClass: organization', 'o: Example', ''
        'dn: cn=ann,dc=example,dc=com', 'objectClass: person', 'sn: ann', 'userPassword: in-the-directory'
    ) | slapadd -f slapd.conf
    slapd -f slapd.conf -h ldap://10.0.0.1
}

# The realm has the user bob, who gets a ticket, and the service postgres.keytab.
function Start-CompanyRealm {
    $env:KRB5_CONFIG = $env:KRB5_KDC_PROFILE = "$PWD/krb5.conf"
    $env:KRB5CCNAME = "$PWD/tickets"
    Set-Content krb5.conf @(
        '[libdefaults]', 'default_realm = EXAMPLE.COM', 'dns_canonicalize_hostname = false', 'rdns = false'
        '[realms]', 'EXAMPLE.COM = {', 'kdc = 10.0.0.1', "database_name = $PWD/principals", "key_stash_file = $PWD/stash", '}'
    )
    $null = kdb5_util create -s -P master
    $null = Get-Output { kadmin.local addprinc -pw in-the-realm bob }
    $null = Get-Output { kadmin.local addprinc -randkey postgres/shop.example.com }
    $null = Get-Output { kadmin.local ktadd -k postgres.keytab postgres/shop.example.com }
    krb5kdc
    $null = 'in-the-realm' | kinit bob
}

function Copy-Keytab([string] $Name) {
    scp -q postgres.keytab "${Name}:/etc/postgres.keytab"
}

function Start-CompanyBalancer {
    Set-Content haproxy.cfg @(
        'defaults', 'mode tcp', 'timeout connect 2s', 'timeout client 1h', 'timeout server 1h', 'option redispatch 1'
        'listen poolers', 'bind 10.0.0.1:6543', 'balance first', 'option httpchk OPTIONS /pooler'
        'default-server inter 500ms fall 3 rise 1 maxconn 100 on-marked-down shutdown-sessions'
        1..4 | ForEach-Object { "server pg0$_ 10.0.0.1${_}:6543 check port 8008" }
    )
    haproxy -D -f haproxy.cfg
}

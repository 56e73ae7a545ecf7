BeforeDiscovery {
    . "$PSScriptRoot/../Equipment/Bed.ps1"
    $hasServices = (Test-Path /usr/sbin/slapd, /usr/sbin/krb5kdc, /usr/sbin/kadmin.local, /usr/bin/kinit) -notcontains $false
}

Describe 'A cluster among the services of a company' -Tag Cluster, Soak -Skip:(-not ((Test-Bed) -and $hasServices)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/VersionBed.ps1"
        $seen = Invoke-VersionScenario "$PSScriptRoot/Company.ps1"
        $logins = 'ldap:cn=ann,dc=example,dc=com|f', 'gss:bob@EXAMPLE.COM|f'
    }

    It 'refuses a certificate without the names or the addresses, and a prefix that its login to etcd lacks' {
        $seen.Refusals[0] | Should -Match 'not valid for pg01.db.example.com, pool.example.com'
        $seen.Refusals[1] | Should -Match 'not valid for 10.0.0.11'
        $seen.Refusals[2] | Should -Match 'could not use the external etcd'
        $seen.Touched | Should -BeNullOrEmpty
    }

    It 'has connection strings with DNS names' {
        $seen.Strings[0] | Should -Match '^postgresql://pg01.db.example.com:6543,.*verify-full&sslrootcert=[^&]*company/ca.pem'
        $seen.Strings[1] | Should -Match '^postgresql://shop.example.com:5432/shop.*verify-full'
    }

    It 'warns before the certificate expires, and presents a renewed one' {
        $seen.AtFirst -match '^CertificateExpiry Warning: certificate.cert_file' | Should -HaveCount 3
        $seen.Renewed | Should -BeTrue
        $seen.AtLast -match ' Failed: |^CertificateExpiry' | Should -BeNullOrEmpty
    }

    It 'keeps its certificate when another tool installs a wrong one, and reports that' {
        $seen.KeptCertificate | Should -BeTrue
        $seen.WhileWrong -match '^ApplicationCertificate Failed: .*not valid for' | Should -HaveCount 3
    }

    It 'admits neither a wrong password of the directory nor a certificate of the company at an agent' {
        $seen.WrongPassword | Should -Match 'LDAP authentication failed'
        $seen.ReachesAgent | Should -BeFalse
    }

    It 'gives the clients of HAProxy no error in the task <_>' -ForEach @(
        'Renewal', 'WrongRenewal', 'Failover', 'Replacement', 'OnNewHost', 'Credentials', 'Upgrade', 'OwnCertificate', 'ExternalAgain'
        'WithoutAddresses'
    ) {
        $seen.$_.Clients.Errors | Should -BeNullOrEmpty
        $seen.$_.Clients.Lost | Should -Be 0
        $seen.$_.Logins | Should -Be $logins
    }

    It 'loses no commit in a power cut, and serves the logins afterwards' {
        $seen.PowerCut.Clients.Lost | Should -Be 0
        $seen.PowerCut.Logins | Should -Be $logins
    }

    It 'restores under a client, which keeps its commits before the target' {
        $seen.Restored | Should -Be 1
        $seen.MissingAfterRestore | Should -Be 0
        $seen.Restore.Logins | Should -Be $logins
    }

    It 'lets the poolers verify the address of a server, until the operator waives that' {
        $seen.Verification | Should -Be 'server_tls_sslmode = verify-full', 'server_tls_sslmode = verify-ca'
    }

    It 'keeps its layout, trusts only the declared CA, and changes nothing else in etcd' {
        $seen.Versions | Should -Be 'pg01: 18', 'pg03: 18', 'pg04: 18'
        $seen.Wal | Should -Be (@('/srv/wal') * 3)
        $seen.Drift | Should -BeNullOrEmpty
        $seen.Trusted | Should -Be 1, 1, 1
        $seen.Etcd | Should -Be 'root shop other-1'
    }
}

BeforeDiscovery {
    . "$PSScriptRoot/../Equipment/Bed.ps1"
    $possible = Test-Bed
}

$tests = {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $env:BED_KILLS = $_
        $seen = Invoke-Scenario "$PSScriptRoot/Disasters.ps1"
    }

    It 'survive the loss of the primary, and keep their passwords from the witness' {
        $seen.Voters | Should -Be pg01, pg02, pg03
        $seen.WitnessFiles | Should -Be cluster.toml, environment, etcd, revision, tls
        $seen.Survived | Should -BeTrue
    }

    It 'rebuild etcd only without hosts that are named and down' {
        $seen.NotLost | Should -Match 'check HostLost'
        $seen.NotNamed | Should -Match 'check HostReachable.*-LostNode'
    }

    It 'return to three members of etcd after an interrupted repair' {
        # The host completes the rebuild even if the command is killed when it has sent that order.
        @($seen.RepairKills)[0] | Should -BeIn order0, rebuild
        $seen.Members | Should -Be pg01, pg02, pg04
        $seen.Nodes | Should -Be pg01, pg02
    }

    It 'have the same files after the setup, a repair, a replacement and an update' {
        $seen.AfterSetup.pg01 | Should -Contain '/etc/pgbouncer/pgbouncer.ini.template 600 postgres'
        $seen.AfterRepair | Should -BeExactly $seen.AfterSetup.pg01
        $seen.AfterReplacement | Should -BeExactly $seen.AfterSetup.pg02
        $seen.AfterUpdate | Should -BeExactly $seen.AfterSetup.pg01
    }

    It 'refuse a repository of another cluster, and a wrong passphrase' {
        $seen.Occupied | Should -Match 'check BackupRepository'
        $seen.WrongPassphrase | Should -Match 'check BackupPassphrase'
    }

    It 'come back from the repository and its passphrase' {
        $seen.RestoreKills | Should -Contain restore
        $seen.RestoreKills | Should -Contain order0
        $seen.Rows | Should -Be 101
    }

    It 'give all members of a new etcd one token, which the lost etcd did not have' {
        $seen.Tokens | Should -HaveCount 2
        $seen.Tokens[0] | Should -Not -Be $seen.Tokens[1]
    }

    It 'keep their data when they are uninstalled, unless it is to be deleted' {
        $seen.RemovalKills | Should -Contain stop
        $seen.Running | Should -BeNullOrEmpty
        $seen.Kept | Should -Be 101
        $seen.Files | Should -BeNullOrEmpty
        $seen.BackupsKept | Should -BeTrue
    }
}

Describe 'Two nodes and a witness' -Tag Cluster -Skip:(-not $possible) -ForEach sample -Fixture $tests
Describe 'Two nodes and a witness, with a kill at every moment' -Tag Cluster, Soak -Skip:(-not $possible) -ForEach every -Fixture $tests

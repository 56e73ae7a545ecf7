BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'Applications that need a locale and an extension' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/Applications.ps1"
    }

    It 'fail the checks on the nodes that lack them, until Update-PgCluster installs both' {
        $seen.Lacking | Should -Be pg02, pg03
        $seen.RefusedFailover | Should -Match 'check ServesDatabases'
        $seen.AfterUpdate | Should -BeNullOrEmpty
    }

    It 'work after a replacement, a failover to that host, a change of address, and the loss of all hosts' {
        $seen.Results | Should -Be (@('t ä') * 4)
        $seen.Rows | Should -Be 4
        $seen.MovedRules | Should -Be '10.0.0.23/32'
        $seen.AfterMove | Should -BeNullOrEmpty
        $seen.AfterRestore | Should -BeNullOrEmpty
    }

    It 'are restored with the time of their last commit' {
        $seen.RestoreWarnings -match 'the restored data is as of 20' | Should -HaveCount 1
    }

    It 'get their settings and access rules back with the data' {
        $seen.Before | Should -Match '^150 77s .*10.0.0.99'
        $seen.After | Should -Be $seen.Before
    }

    It 'are safe from an older copy of the cluster directory' {
        $seen.Outdated -match 'check DirectoryCurrent' | Should -HaveCount 2
    }

    It 'keep the name of their database after a move' {
        $seen.Move, $seen.MovedTo | Should -Be Succeeded, moved
        $seen.Renames -match 'check MovedDatabase' | Should -HaveCount 3
    }

    It 'can be queried with what the first error says to set' {
        $seen.QueryUser | Should -Be postgres
    }
}

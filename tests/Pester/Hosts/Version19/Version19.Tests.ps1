BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'PostgreSQL 19 on hosts' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/VersionBed.ps1"
        $packages = 'postgresql-18', 'pgbackrest', 'postgresql-19', 'postgresql-client-19', 'libpq5/experimental'
        Initialize-PackageSource version19 'sid experimental' $packages
        $seen = Invoke-VersionScenario "$PSScriptRoot/Version19.ps1"
    }

    It 'names the settings that have changed in the plan of an upgrade' {
        $seen.Refusal | Should -Match 'standard_conforming_strings is off for role legacy'
        $seen.Warnings -match 'max_locks_per_transaction is 100' | Should -HaveCount 1
    }

    It 'upgrades from 18 without a client error, and backs up the new version' {
        $seen.Upgrade.Clients.Errors | Should -BeNullOrEmpty
        $seen.Upgrade.Clients.Lost | Should -Be 0
        $seen.Upgraded | Should -Match '^19'
        $seen.BackupAfterUpgrade | Should -Be 19
    }

    It 'rolls back to 18' {
        $seen.RolledBack | Should -Be 'pg01: 18', 'pg02: 18', 'pg03: 18'
        $seen.RowsAfterRollback | Should -Be 100
    }

    It 'creates a cluster that loses no commit in a planned failover or a power cut' {
        $seen.Created | Should -Be 'pg01: 19', 'pg02: 19', 'pg03: 19'
        Assert-Task $seen.Failover
        $seen.PowerCut.Clients.Lost | Should -Be 0, 0, 0
    }

    It 'tests and restores a backup' {
        $seen.BackupTest | Should -BeTrue
        $seen.RowsAfterRestore | Should -Be 100
    }

    It 'moves a database, and has no warning about its version' {
        $seen.Move | Should -Be Succeeded
        $seen.RowsAfterMove | Should -Be 100
        $seen.Problems -match '^ServerVersion' | Should -BeNullOrEmpty
    }
}

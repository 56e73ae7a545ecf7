BeforeDiscovery {
    . (Join-Path $PSScriptRoot 'Hosts' 'Bed.ps1')
    $possible = Test-Bed
}

Describe 'A major upgrade on hosts' -Tag Cluster -Skip:(-not $possible) {
    BeforeAll {
        . (Join-Path $PSScriptRoot 'Common.ps1')
        . (Join-Path $PSScriptRoot 'Hosts' 'Bed.ps1')
        $output = bash "$PSScriptRoot/Hosts/next-version.sh" 2>&1
        if ($LASTEXITCODE) { throw ($output | Select-Object -Last 30 | Out-String) }
        $env:BED_RELEASE = 'trixie'

        function Assert-Aftermath {
            Assert-Task $seen.Purge
            Assert-Task $seen.Reboot
            $seen.Packages | Should -Be (@(1..3 | ForEach-Object { "pg0${_}: postgresql-18 postgresql-18-cron" }) + 'pg04: postgresql-18')
            $seen.Versions | Should -Be 'pg01: 18', 'pg02: 18', 'pg03: 18', 'pg04: 18'
            $seen.Rows | Should -Be 100
            $seen.Drift | Should -BeNullOrEmpty
            $seen.Problems -match ' Failed: |PurgeKeepsData|NoSecondStarter' | Should -BeNullOrEmpty
        }
    }

    AfterAll { $env:BED_RELEASE = $null }

    Context 'of a created cluster' {
        BeforeAll { $seen = Invoke-Scenario MajorUpgrade }

        It 'names the unavailable packages of all hosts, and the other obstacles' {
            1..3 | ForEach-Object { $seen.Unavailable | Should -Match "pg0$_ do not offer postgresql-18, postgresql-18-cron" }
            $seen.Unavailable, $seen.OtherObstacle | Should -Match 'check NotSuspended'
            $seen.Unavailable, $seen.OtherObstacle | Should -Not -Match 'check NewPrograms'
        }

        It 'installs nothing with -WhatIf, or when it is refused' {
            $seen.Plan | Should -Contain 'install pg02: install postgresql-18, postgresql-18-cron, pgbackrest'
            $seen.Plan -match '^pause ' | Should -Not -BeNullOrEmpty
            $seen.PackagesAfterPlan | Should -Match ': postgresql-17 postgresql-17-cron$'
        }

        It 'installs the packages once, without a restart or a Debian cluster' {
            Assert-Task $seen.Rehearsal
            $seen.Reports | Should -Be major-upgrade-rehearsal
            $seen.ProcessesAfter | Should -Be $seen.ProcessesBefore
            $seen.DebianClusters | Should -BeNullOrEmpty
            $seen.BackupEngine | Should -Match '2\.55'
            $seen.SecondPlan | Should -Not -Match 'postgresql-18|pgbackrest$'
        }

        It 'loses no commit and disturbs no client' { Assert-Task $seen.Upgrade }

        It 'leaves the rollback node stopped while the hosts are updated' {
            $seen.Updated | Should -Be Succeeded
            $seen.Credentials | Should -Match 'check UpgradeCompleted'
            $seen.KeptData | Should -Be 17
        }

        It 'allows a purge of the old version, a reboot and a new host' { Assert-Aftermath }
    }

    Context 'of an adopted cluster' {
        BeforeAll { $seen = Invoke-Scenario AdoptedMajorUpgrade }

        It 'leaves the hosts in their declared state after a rollback' {
            $seen.RolledBack | Should -Be 'pg01: 17', 'pg02: 17', 'pg03: 17'
            $seen.RollbackDrift | Should -BeNullOrEmpty
        }

        It 'installs the packages on an excluded host when it is back' {
            $seen.Down | Should -Match '-ExcludeNode pg03'
            $seen.Returned | Should -Be 'pg03: install postgresql-18, postgresql-18-cron'
        }

        It 'allows a purge of the old version, a reboot and a new host' { Assert-Aftermath }

        It 'keeps pg_dropcluster from deleting the data until the cluster is removed' {
            $seen.PurgeOutput + $seen.Dropped | Should -Match 'keeping /etc/postgresql/17/main'
            $seen.Dropped | Should -Match 'status 1$'
            $seen.Left | Should -BeNullOrEmpty
        }
    }
}

BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'Operations across two sites' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/VersionBed.ps1"
        $seen = Invoke-VersionScenario "$PSScriptRoot/SiteOperations.ps1"
    }

    It 'finishes a killed move, and that of etcd, when it is repeated' {
        $seen.b.Kills | Should -Contain lock
        $seen.b.Kills | Should -Contain etcd
        $seen.b.Move.Clients.Lost | Should -Be 0, 0
        $seen.b.Members | Should -Be 'pg04', 'pg05', 'pg06'
    }

    Context 'while the site <_> is active' -ForEach 'main', 'b' {
        BeforeAll { $site, $at = $_, $seen.$_ }

        It 'causes no client error or lost commit in the phase <_>' -ForEach 'Settings', 'Credentials', 'Upgrade' { Assert-Task $at.$_ }

        It 'changes a setting, restores, upgrades and rolls back at both sites' {
            $at.Limits | Should -Be (@(150) * 6 + @(100) * 6)
            $at.Restored | Should -Be (@(100) * 6)
            $at.Upgraded | Should -Be 18, 18, 18
            $at.Versions | Should -Match ': 17$'
            $at.ActiveSite | Should -Be $site
            $at.Drift | Should -BeNullOrEmpty
        }
    }
}

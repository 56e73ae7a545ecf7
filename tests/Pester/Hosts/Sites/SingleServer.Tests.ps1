BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'A single server' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/SingleServer.ps1"
    }

    It 'is adopted without a restart, as a site of its own' {
        $seen.KeptServer | Should -BeTrue
        $seen.WithoutSite | Should -Match '-Site main'
    }

    It 'causes no client error or lost commit in the phase <_>' -ForEach 'Addition', 'Move' {
        $seen.$_.Clients.Errors | Should -BeNullOrEmpty -Because ($seen.$_.History -join "`n")
        $seen.$_.Clients.Lost | Select-Object -Unique | Should -Be 0
    }

    It 'leaves an ordinary cluster on the new hosts' {
        $seen.Nodes | Should -Be 'pg02', 'pg03', 'pg04'
        $seen.Members | Should -Be 'pg02', 'pg03', 'pg04'
        $seen.Synchronous | Should -HaveCount 2
        $seen.Problems -match ' Failed: ' | Should -BeNullOrEmpty
        $seen.Drift | Should -BeNullOrEmpty
    }
}

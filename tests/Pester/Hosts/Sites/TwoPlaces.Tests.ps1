BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'A second site without a witness' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/TwoPlaces.ps1"
    }

    It 'causes no client error, lost commit or automatic failover in the phase <_>' -ForEach 'Moves', 'Return' {
        $run = $seen.$_
        $run.Clients.Errors | Should -BeNullOrEmpty -Because ($run.History -join "`n")
        $run.Clients.Lost | Select-Object -Unique | Should -Be 0
        $run.History -match '^takeover ' | Should -BeNullOrEmpty
    }

    It 'keeps etcd at the active site' {
        $seen.Added.Members | Should -Be 'pg01', 'pg02', 'pg03'
        $seen.Added.Problems | Should -BeNullOrEmpty
        $seen.Members | Should -Be 'failover: pg04 pg05 pg06', ': pg04 pg05 pg06', 'failover: pg01 pg02 pg03'
        $seen.Drift | Should -BeNullOrEmpty
    }

    It 'warns of a move that leaves etcd behind' { $seen.LeftBehind | Should -Match 'Repair-PgCluster with the cluster directory' }

    It 'takes at most one base backup across the link' {
        $seen.Added.Sources | Should -Not -BeNullOrEmpty
        @(@($seen.Added.Sources) -match 'base backup of pg0[123]').Count | Should -BeLessOrEqual 1
    }

    It 'replaces a lost site with its settings and history' {
        $seen.Lost.Remedy | Should -Match 'Invoke-PgFailover -Site b -Force -AllowDataLoss'
        $seen.Lost.Refusal | Should -Match 'AllowDataLoss'
        $seen.NotPermitted | Should -Match 'check MayLoseData.*a copy of a node'
        $seen.Forced | Should -Match '^replace-site Succeeded'
        $seen.Kept.Orders | Should -Be 1
        $seen.Kept.Settings | Should -Be '1min'
        $seen.Kept.History | Should -Contain 'create-hosts'
    }

    It 'tells the holder of an exported credential where etcd has moved' {
        $seen.Reader.Warnings | Should -Match 'exported credential of monitor'
        $seen.Reader.Remedy | Should -Match 'endpoints = .*10\.0\.0\.14'
        $seen.Reader.Site | Should -Be b
    }

    It 'refuses a cluster directory from before a forced move, and rebuilds one with the new etcd' {
        $seen.Outdated -match 'epoch = 2' | Should -HaveCount 3
        $seen.Rebuilt | Should -Be 'pg01', 'pg02', 'pg03'
    }

    It 'keeps the returning site from writing, rewinds it, and finds exactly the missing rows' {
        $seen.WritableWithoutLink | Should -BeNullOrEmpty
        $seen.ListedFirst | Should -Be f
        $seen.Return.History -match 'base backup' | Should -BeNullOrEmpty
        $seen.LostWrites | Sort-Object | Should -Be 2, 3
        $seen.Updated | Should -BeNullOrEmpty
    }

    It 'stops a site that has run behind a cut link when the link returns' {
        $seen.Running | Should -Be 'Succeeded'
        $seen.BehindCut | Should -HaveCount 1
        $seen.Rewound | Should -HaveCount 3
        $seen.Rewound | Should -Match "on timeline $([Convert]::ToInt32($seen.LastSegment.Substring(0, 8), 16)),"
    }

    It 'starts after a power cut only when it reaches the other site' {
        $seen.Waiting.Writable | Should -BeNullOrEmpty
        $seen.Waiting.Remedy | Should -Match 'Invoke-PgFailover -Force'
        $seen.Resumed | Should -Be 'main'
    }

    It 'is restored to a time before a forced move' { $seen.Restored | Should -Be 1 }
}

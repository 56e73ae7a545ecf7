BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'A playground with a second site' -Tag Cluster {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        Import-Module (Get-PackedModule)
        $name, $ConfirmPreference = "sites$PID", 'None'
    }

    AfterAll {
        Get-PgClusterSession | Disconnect-PgCluster
        Remove-PgPlayground $name -Confirm:$false
    }

    It 'moves to that site as in the manual' {
        $example = (Get-OpeningExample docs/how-to/second-site.md) -replace '\bsites\b', $name
        (& ([scriptblock]::Create($example)))[-1].Outcome | Should -Be Succeeded
        (Get-PgCluster).ActiveSite | Should -Be b
    }

    It 'moves back' {
        $null = Wait-PgClusterNode
        (Invoke-PgFailover -Site main).Outcome | Should -Be Succeeded
        (Get-PgCluster).ActiveSite | Should -Be main
    }
}

Describe 'A second site with a witness' -Tag Cluster -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/Sites.ps1"
    }

    It 'causes no client error, lost commit or automatic failover in the phase <_>' -ForEach 'Addition', 'Moves', 'Cut', 'Return' {
        $run = $seen.$_
        $run.Clients.Errors | Should -BeNullOrEmpty -Because ($run.History -join "`n")
        $run.Clients.Lost | Select-Object -Unique | Should -Be 0
        $run.History -match '^takeover ' | Should -BeNullOrEmpty
    }

    It 'spreads etcd' {
        $seen.Members | Should -Be 'pg01', 'pg02', 'pg04', 'pg05', 'pg06'
        $seen.Drift | Should -BeNullOrEmpty
    }

    It 'has its own virtual address' {
        $seen.String | Should -Match '//10\.0\.0\.20:6432,10\.0\.0\.10:6432/'
    }

    It 'receives one stream of WAL, for which no commit waits' {
        $seen.Upstreams | Should -Be 'pg01', 'pg04'
        $seen.Synchronous | Should -Be 'pg02', 'pg03'
    }

    It 'gets the primary only with -Site, and without a rewind' {
        $seen.WithoutSite | Should -Match 'pg04 is at the site b, which -Site does not name'
        $seen.Reached | Should -Be 'b', 'b'
        $seen.Moves.History -match '^failover Succeeded' | Should -HaveCount 2
        $seen.Moves.History -match 'discarded' | Should -BeNullOrEmpty
    }

    It "gets etcd's leader with the primary" {
        $seen.FollowingLeader | Should -BeIn '10.0.0.14', '10.0.0.15'
    }

    It 'serves reads behind a cut link, is one finding, and blocks neither a setting nor a planned failover' {
        $seen.EtcdLeader | Should -Match 'Leadership transferred'
        $seen.Read | Should -BeIn '10.0.0.14', '10.0.0.15'
        $seen.Causes.Name | Should -Be 'Site'
        $seen.Causes.Evidence | Should -Match 'receives no WAL, and is [1-9]\d* bytes and [\d.]+ s behind'
        "$($seen.Metrics)" | Should -Match 'site_receiving\S* 0 .*site_lag_bytes\S* [1-9]'
        $seen.BehindCut | Should -Be 'Succeeded', 'Succeeded'
    }

    It 'replaces a lost site only on an operator''s command' -Tag Guarantee=lost-site {
        $seen.Lost.Primary | Should -BeNullOrEmpty
        $seen.Lost.Remedy | Should -Match 'Invoke-PgFailover -Site b -Force -AllowDataLoss'
        $seen.Lost.Refusal | Should -Match 'AllowDataLoss'
    }

    It 'rewinds the returning site, and finds exactly the missing rows' {
        $seen.Return.History -match 'base backup' | Should -BeNullOrEmpty
        $seen.Kept | Should -Be 1
        $seen.LostWrites | Sort-Object | Should -Be 2, 3
    }
}

BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'A drill in which each site is lost in turn, <Layout>' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) -ForEach @(
    @{ Layout = 'with a witness'; Scenario = 'DrillWithWitness'; HasWitness = $true }
    @{ Layout = 'without a witness'; Scenario = 'DrillWithoutWitness'; HasWitness = $false }
) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/$Scenario.ps1"
    }

    Context 'when the site <_> is lost' -ForEach 'main', 'b' {
        BeforeAll { $round = $seen.$_ }

        It 'reports the lag of the slow link, and keeps the figure across a failover' {
            $round.SlowLink | Should -Match 'exceeds failover.max_lag'
            $round.LagAfterFailover | Should -BeGreaterThan $round.LagBeforeFailover
        }

        It 'has every commit from before the times that the plan and the report state' {
            $round.Outcome | Should -Be Succeeded
            $round.PlannedAt | Should -BeLessOrEqual $round.ReportedAt
            $round.ReportedAt | Should -BeLessOrEqual $round.FirstMissingAt
            $round.MissingBytes | Should -Not -Be 0
        }

        It 'finds exactly the commits that it lacks' {
            $round.Missing | Should -BeGreaterThan 0
            $round.NotFound | Should -BeNullOrEmpty
            $round.FoundTwice | Should -BeNullOrEmpty
            $round.Unacknowledged | Should -BeLessOrEqual $round.Errors
        }

        It 'is healthy after the command that the report names' { $round.Problems | Should -BeNullOrEmpty }
    }

    It 'leaves a site alone that returns while the question is open' {
        $seen.Returned.Output | Should -Match 'RolledBack: no new primary'
        $seen.Returned.Output | Should -Not -Match 'run the same command again'
        if (-not $HasWitness) {
            $seen.Returned.Output | Should -Match 'nothing was changed: the site main is not lost'
        }
        $seen.Returned.ActiveSite | Should -Be main
    }
}

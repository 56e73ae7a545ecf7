BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'Faults of the link between two sites' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/SiteFaults.ps1"
    }

    It 'loses no commit in the phase <_>' -ForEach 'Moves', 'Ahead', 'Cut' {
        $seen.$_.Clients.Lost | Select-Object -Unique | Should -Be 0
    }

    It 'leaves one primary after a cut at any step of a move, which can then be repeated' {
        $seen.Cuts.Step | Should -Contain promote
        $seen.Cuts | Where-Object { -not $_.WasCut -or $_.Writable.Count -ne 1 -or -not $_.IsFinished } | Should -BeNullOrEmpty
    }

    It 'rewinds a remote site that is ahead of the next primary' {
        $seen.Ahead.History -match '^rejoin Succeeded: pg0[45]: .*discarded' | Should -HaveCount 2
        $seen.StillAhead | Should -BeFalse
    }

    It 'does not disturb the active site for ten minutes, which meanwhile survives a crash, a power cut and a reboot' {
        $seen.Quiet.Clients.Errors | Should -BeNullOrEmpty
        $seen.Quiet.History -match '^takeover ' | Should -BeNullOrEmpty
        $seen.Planned | Should -Be Succeeded
        $seen.Read | Should -Be t
        $seen.Successors | Should -HaveCount 3
        $seen.Successors | Should -BeIn 'pg01', 'pg02', 'pg03'
    }

    It 'asks for no repair of a standby that waited for the link' {
        $seen.Moves.History + $seen.Cut.History -match '^rejoin NeedsOperator' | Should -BeNullOrEmpty
    }
}

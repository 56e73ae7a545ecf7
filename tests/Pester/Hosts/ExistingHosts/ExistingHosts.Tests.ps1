# Hosts of Equipment/bed.sh that already have a cluster: its adoption and its upgrade.

BeforeDiscovery {
    . "$PSScriptRoot/../Equipment/Bed.ps1"
    $possible = Test-Bed
    $previousRelease = 'd8fa9a2'
}

BeforeAll {
    . "$PSScriptRoot/../../Support/Common.ps1"
    . "$PSScriptRoot/../Equipment/Bed.ps1"
}

Describe "Debian's instances with their data on another disk" -Tag Cluster -Skip:(-not $possible) {
    BeforeAll { $seen = Invoke-Scenario "$PSScriptRoot/Adoption.ps1" }

    It 'are refused without -Adopt, and with a database that they lack' {
        $seen.WithoutAdopt | Should -BeLike 'on pg01, the PostgreSQL instance 15/main exists*(check HostUnused)*-Adopt*'
        $seen.OtherDatabase | Should -BeLike 'pg01 has no database typo*(check Database)*'
    }

    It 'are adopted without a restart' {
        $seen.NoRestart | Should -BeTrue
        @($seen.Problems) -match ' Failed: ' | Should -BeNullOrEmpty
        @($seen.Problems) -match '^Client(Probe|Errors) ' | Should -BeNullOrEmpty
    }

    It 'are neither stopped nor started by apt' {
        Assert-Undisturbed $seen.Reinstalled
        $seen.KeptServer | Should -BeTrue
    }

    It 'fail over, get a fourth node, and survive the reboot of an adopted host and of the new one' {
        $seen.FailedOver | Should -Be pg01
        $seen.Added | Should -Be Succeeded
        $seen.Reboots.WasPrimary | Should -Be $true, $true
        $seen.Reboots | ForEach-Object { Assert-Undisturbed $_ }
        $seen.Nodes | Should -Be pg01, pg02, pg03, pg04
    }

    It 'get settings and pg_hba.conf rules in their configuration directory, and so does the fourth node' {
        $seen.Access | Should -Be Succeeded
        Assert-Undisturbed $seen.Changed
        $seen.Values | Should -Be (@('150 /etc/postgresql/15/main/pgcluster.conf') * 4)
        $seen.Drift | Should -BeNullOrEmpty
    }
}

Describe 'Hosts that were set up by the guide of <Release>' -Tag Cluster, Soak -Skip:(-not $possible) -ForEach @{
    Release = $previousRelease
} {
    BeforeAll {
        $env:PREVIOUS_RELEASE, $env:PREVIOUS_PACKAGE = $release, "$(Get-Release package $release)/pgcluster_0.0.1_previous.deb"
        $seen = Invoke-Scenario "$PSScriptRoot/PreviousGuide.ps1"
    }

    AfterAll { $env:PREVIOUS_RELEASE = $env:PREVIOUS_PACKAGE = $null }

    It 'get the new package under clients, and keep their JSON logs' {
        Assert-Undisturbed $seen.Upgraded
        $seen.KeptServers | Should -BeTrue
        $seen.Programs | Select-Object -Unique | Should -Be /usr/lib/pgcluster/pgcluster
        ($seen.Journal | ConvertFrom-Json).Message | Should -Not -BeNullOrEmpty
    }

    It "hand over at a reboot of the primary's host" {
        Assert-Undisturbed $seen.Reboots[0]
    }

    It 'keep their settings through pgcluster host setup' {
        $seen.OpenConfig | Should -Match 'chown root: /etc/pgcluster'
        Assert-Undisturbed $seen.SetUp
        $seen.SettingsKept | Should -BeTrue
    }
}

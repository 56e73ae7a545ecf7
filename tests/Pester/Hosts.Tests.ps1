# Clusters on the test bed of Hosts/bed.sh: Debian hosts with systemd, sshd and apt. Each scenario is a script in that folder.

BeforeDiscovery {
    . (Join-Path $PSScriptRoot 'Hosts' 'Bed.ps1')
    $possible = Test-Bed
}

BeforeAll {
    . (Join-Path $PSScriptRoot 'Common.ps1')
    . (Join-Path $PSScriptRoot 'Hosts' 'Bed.ps1')
}

Describe 'New-PgCluster on new hosts' -Tag Cluster -Skip:(-not $possible) {
    BeforeAll { $seen = Invoke-Scenario NewCluster }

    It 'refuses <Case> by name' -ForEach @(
        @{ Case = 'Unreachable'; Text = '*pg05*(check HostReachable)*ssh*' }
        @{ Case = 'NoSudo'; Text = '*pg04 cannot become root*(check HostRoot)*' }
        @{ Case = 'Data'; Text = 'on pg03, /var/lib/postgresql/shop is not empty*(check HostUnused)*' }
        @{ Case = 'Version'; Text = 'the repositories of pg01 offer PostgreSQL 15, and the cluster needs 17*(check HostPackages)*' }
        @{ Case = 'Twice'; Text = '*10.0.0.12*(check HostsDistinct)*' }
    ) {
        $seen.Refusals.$Case | Should -BeLike $Text
    }

    It 'changes nothing with a refusal or with -WhatIf' {
        $seen.Plan | Should -Be $seen.Steps.Name
        $seen.Changed | Should -BeNullOrEmpty
    }

    It 'gives a cluster that warns only of its missing backups, and has no error in the journal' {
        $seen.NoBackups | Should -Be Warning
        $seen.Problems | Should -BeNullOrEmpty
        $seen.Errors | Should -BeNullOrEmpty
        $seen.Row | Should -Be 1
        $seen.SecondSetup | Should -Be 0
        $seen.Status | Should -Match 'Status: "Primary'
    }

    It 'encrypts every connection between the hosts, and admits only the allowed network' {
        $seen.Encrypted | Should -Be t
        $seen.Stranger | Should -Match 'login rejected'
    }

    It 'serves a new role and database on every pooler, and rejects an address there' {
        $seen.SecondDatabase | Should -Be crm, crm, crm
        @($seen.Rejected) -match 'login rejected' | Should -HaveCount 3
    }

    It 'hands the primary over when its host reboots, and disturbs no other pooler when any host does' -Tag Guarantee=reboot {
        $seen.Reboots.WasPrimary | Should -Be $true, $true, $true, $false
        $seen.Reboots | ForEach-Object { Assert-Undisturbed $_ }
    }

    It 'is not disturbed when its packages are reinstalled, and reports the replaced server program' {
        Assert-Undisturbed $seen.Reinstalled
        @($seen.AfterUpdate) -match "^PendingRestart Warning: .*$($seen.Reinstalled.Host)" | Should -Not -BeNullOrEmpty
    }

    It 'is patched and rebooted host by host with the documented command' {
        $seen.Patched.Clients[0].Lost | Should -Be 0
        $seen.Patched.History -match '^takeover |^rejoin ' | Should -BeNullOrEmpty
        $seen.AfterPatch | Should -BeNullOrEmpty
    }

    It 'keeps the server running through a restart or a reload of the agent, and through a stop in a suspended cluster' {
        Assert-Undisturbed $seen.Restarted
        $seen.KeptServer | Should -BeTrue
    }

    It 'hands over and shuts the server down when the agent is stopped' {
        Assert-Undisturbed $seen.Stopped
        $seen.StoppedState | Should -Match 'shut down in recovery'
    }

    It 'returns a connection string with which a client writes again while its first host has no power' {
        $seen.PowerCut.Clients[0].Lost | Should -Be 0
        $seen.PowerCut.Clients[0].ResumedAt | Should -BeGreaterThan $seen.PromotedAt
        $seen.PowerCut.Clients[0].ResumedAt | Should -BeLessThan $seen.PoweredOnAt
    }

    It 'adds a host through sudo, which can become the primary' {
        $seen.Added | Should -Be Succeeded
        $seen.FailedOver | Should -Be pg04
    }

    It 'stops every server when all hosts power off at once, and starts again without an operator' {
        $seen.LeftRunning | Should -Be $false, $false, $false, $false
        $seen.RowsKept | Should -BeTrue
    }
}

Describe 'New-PgCluster that is killed in each step' -Tag Cluster -Skip:(-not $possible) {
    BeforeAll { $seen = Invoke-Scenario Interrupted }

    It 'ends with the same cluster as a run that is not interrupted' {
        @($seen.Kills) -notmatch 'VERBOSE' | Should -BeNullOrEmpty
        $seen.Outcomes[0] | Should -Be Succeeded
        $seen.Login | Should -Be 'app|shop|1'
        $seen.SameSecrets | Should -BeTrue
        $seen.Problems | Should -BeNullOrEmpty
        $seen.Unfinished | Should -BeNullOrEmpty
    }

    It 'keeps the data when it runs once more' {
        $seen.Outcomes[1] | Should -Be Succeeded
        $seen.Kept | Should -Be 1
    }

    It 'refuses other arguments for the same folder' {
        $seen.OtherArguments | Should -BeLike '*(check SameCluster)*'
    }
}

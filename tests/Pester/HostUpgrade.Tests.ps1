BeforeDiscovery {
    . (Join-Path $PSScriptRoot 'Hosts' 'Bed.ps1')
    $possible = Test-Bed
}

Describe 'A cluster that New-PgCluster of version 0.2.0 created' -Tag Cluster -Skip:(-not $possible) {
    BeforeAll {
        . (Join-Path $PSScriptRoot 'Common.ps1')
        . (Join-Path $PSScriptRoot 'Hosts' 'Bed.ps1')
        $env:PREVIOUS_MODULE = "$Repository/artifacts/tools/released-e5e80ba9/module"
        $output = bash "$PSScriptRoot/Hosts/previous-module.sh" e5e80ba9 $env:PREVIOUS_MODULE 2>&1
        if ($LASTEXITCODE) { throw ($output | Out-String) }
        $seen = Invoke-Scenario PreviousCluster
    }

    AfterAll { $env:PREVIOUS_MODULE = $null }

    It 'is warned that a reader controls etcd, until it is updated' {
        "$($seen.Warned)" | Should -Match 'StoreRoles Warning'
        $seen.ReaderBefore | Should -Be OK, '2379 2380 8432 8433'
        $seen.ReaderAfter[0] | Should -Match 'permission denied'
        $seen.ReaderAfter[1] | Should -Be '2379 8432 8433'
    }

    It 'is upgraded without an error of a client, and still serves the old module' {
        Assert-Task $seen.Updated
        $seen.Versions | Should -Not -Match '^0\.2\.'
        $seen.Problems | Should -BeNullOrEmpty
        $seen.Drift | Should -BeNullOrEmpty
        $seen.OldClient | Should -Be pg01, pg02, pg03
    }

    It 'keeps its etcd after a manual renewal of the certificates' {
        $seen.AfterManualRenewal | Should -Be 3
    }

    It 'gets poolers that follow the server' {
        $seen.ClearText | Should -BeNullOrEmpty
        $seen.NewRoleBefore | Should -Match 'authentication failed'
        $seen.NewRole | Should -Be crm
    }

    It 'survives the loss of a standby after a lost host was removed and another added' {
        Assert-Task $seen.Replaced
        $seen.Members | Should -Be pg01, pg02, pg04
        $seen.Survived | Should -BeTrue
    }

    It 'recovers from expired certificates' {
        $seen.WhileExpired | Should -Match 'certificate verify failed'
        $seen.Renewed | Should -Be 1
    }

    It 'recovers from the loss of its directory, which no longer gives access' {
        $seen.Recovered | Should -Be 1
        $seen.SamePassphrase | Should -BeTrue
        $seen.Stolen | Should -Be '6432 user=app'
        $seen.OldDirectory | Should -Match 'check HostIdentity'
    }
}

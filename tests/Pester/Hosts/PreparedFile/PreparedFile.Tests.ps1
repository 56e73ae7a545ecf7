BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'A cluster from a prepared file' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/Bed.ps1"
        $seen = Invoke-Scenario "$PSScriptRoot/PreparedFile.ps1"
    }

    It 'is refused before any change because of <_>' -ForEach @(
        'no locale de_XX.UTF-8', 'do not offer postgresql-15-nothing', '/srv/data of /srv/data/shop is not mounted on pg02'
        '/srv/wal is not empty', 'but on none on pg02', 'port 6543 is in use'
    ) {
        $seen.Refusals -match $_ | Should -HaveCount 1
        $seen.Touched | Should -BeNullOrEmpty
    }

    It 'accepts the file of the guide' {
        $seen.Guide | Should -Not -BeNullOrEmpty
    }

    It 'has the declared ports, locale and directories' {
        $seen.Server | Should -Be '5433|de_DE.UTF-8|f'
        $seen.Ports | Should -Be 22, 5433, 6543, 8008, 9432, 9433, 12379, 12380
        $seen.WalAtFirst | Should -Be (@('/srv/wal') * 3)
        $seen.AfterSetup | Should -BeNullOrEmpty
        $seen.DriftAfterSetup | Should -BeNullOrEmpty
    }

    It 'answers load balancers with only a status' {
        $seen.Statuses | Should -Be '/primary 200 503 503', '/replica 503 200 200', '/pooler 200 200 200', '/metrics 404 404 404'
        $seen.AfterSquatter | Should -Be '200 200 200'
    }

    It 'gives the clients of HAProxy no error in the task <_>' -ForEach Failover, Extension, Reload, OnNewHost {
        $seen.$_.Clients.Errors | Should -BeNullOrEmpty
        $seen.$_.Clients.Lost | Should -Be 0
    }

    It 'has a direct string that follows the primary' {
        $seen.DirectAfterFailover | Should -Be LISTEN, 10.0.0.12
    }

    It 'gets its first extension on every node, and refuses another port' {
        $seen.AfterExtension | Should -BeNullOrEmpty
        $seen.RefusedChange | Should -Match 'nodes.port of the running host pg01 cannot be changed'
    }

    It 'writes nothing beneath a volume that is not mounted' {
        $seen.RefusedInstallation | Should -Match 'the volume /srv/wal of /srv/wal is not mounted on pg03'
        $seen.BeneathMountPoint | Should -BeNullOrEmpty
        $seen.WalAfterLoss | Should -Be (@('/srv/wal') * 3)
    }

    It 'keeps its layout through a power cut, a replacement, a restore and new credentials' {
        $seen.PowerCut.Clients.Lost | Should -Be 0
        @($seen.DriftAfterReplacement) -notmatch 'prepared.applied' | Should -BeNullOrEmpty
        $seen.Restored | Should -Be 1
        $seen.WalAtLast | Should -Be (@('/srv/wal') * 3)
        $seen.AtLast | Should -BeNullOrEmpty
    }

    It 'is removed with its WAL and the files in the home directory' {
        $seen.Left | Should -BeNullOrEmpty
    }
}

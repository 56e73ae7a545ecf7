BeforeDiscovery { . "$PSScriptRoot/../Equipment/Bed.ps1" }

Describe 'The adoption of the Patroni cluster <Site>' -Tag Cluster, Soak -Skip:(-not (Test-Bed)) -ForEach @(
    @{ Site = 'PlainSite' }, @{ Site = 'DebianSite' }, @{ Site = 'SharedSite' }
) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/VersionBed.ps1"
        $seen = Invoke-VersionScenario "$PSScriptRoot/$Site.ps1"
    }

    It 'gives the clients of HAProxy no error in the task <_>' -ForEach Adoption, Update, Repair, Addition {
        $seen.$_.Clients.Errors | Should -BeNullOrEmpty
        $seen.$_.Clients.Lost | Should -Be 0
    }

    It 'restarts neither PostgreSQL, etcd nor PgBouncer, and keeps Patroni from starting' {
        $seen.IsUndisturbed | Should -BeTrue
        $seen.Patronis | Should -Be 'pg01: 0', 'pg02: 0', 'pg03: 0'
    }

    It 'ends with a cluster that the commands for hosts maintain' {
        $seen.Problems -match ' Failed: ' | Should -BeNullOrEmpty
        $seen.Drift | Should -BeNullOrEmpty
        $seen.Backup | Should -Not -BeNullOrEmpty
        $seen.NewPrimary | Should -Be pg04
        $seen.Statuses | Should -Be '503 200'
        $seen.ProblemsAtLast -match ' Failed: ' | Should -BeNullOrEmpty
    }

    It 'leaves etcd to its administrator' {
        $seen.EtcdAtLast | Should -Be 'pg01: 1 0', 'pg02: 1 0', 'pg03: 1 0', 'pg04: 0'
    }

    if ($Site -eq 'PlainSite') {
        It 'is preceded by a check that needs only the REST API' {
            $seen.Roles | Should -Be 'Primary Standby Standby'
            $seen.FirstChecks -match ' Failed: ' | Should -BeNullOrEmpty
            $seen.FirstChecks -match '^SqlAccess Warning: ' | Should -HaveCount 3
        }

        It 'lists what it carries over and what it does not, and changes nothing in a dry run' {
            $seen.MissingHost | Should -Match 'has the members node1, node2, node3'
            $seen.Plan[0] | Should -Match 'the tags of node3.*the backups of stanza shop'
            $seen.Omitted -match 'not carried over: loop_wait = 10' | Should -HaveCount 1
            $seen.Touched | Should -Be 'pg01: ', 'pg02: ', 'pg03: ', $false
            $seen.Setting | Should -Be 7MB
            $seen.Configuration | Should -Match 'max_data_loss = "2MiB"'
        }

        It 'can be undone until the agents have adopted the servers' {
            $seen.BeforeUndo | Should -Match ': 0'
            $seen.Undo.Clients.Errors | Should -BeNullOrEmpty
            $seen.AfterUndo | Should -Be 'running streaming streaming paused=False'
            $seen.LeftByUndo | Should -BeNullOrEmpty
            $seen.LateUndo | Should -Match 'cannot be undone'
        }

        It 'adopts agents that were set up by hand in the same way' {
            $seen.ByHand.Clients.Errors | Should -BeNullOrEmpty
            $seen.ConfigurationByHand | Should -Match 'etcd = "external"'
            $seen.DriftByHand | Should -BeNullOrEmpty
        }
    }

    if ($Site -eq 'DebianSite') {
        It 'is refused while a program depends on the keys of Patroni' {
            $seen.KeyReader | Should -Match 'confd on pg02'
        }

        It 'keeps the synchronous mode, the slot, the place of the WAL and the files of PgBouncer' {
            $seen.Synchronous | Should -Be 1
            $seen.Slots | Should -Be 'barman pgcluster_pg02 pgcluster_pg03'
            $seen.WalOfNewNode | Should -Be /pgwal
            $seen.KeepsPoolers | Should -BeTrue
        }

        It 'refuses a new host that lacks the key of the servers' {
            $seen.WithoutKey | Should -Match 'pg04 lacks /etc/tls/server.crt, /etc/tls/server.key'
        }
    }

    if ($Site -eq 'SharedSite') {
        It 'is finished by the same command after a kill at each step, and never has two managers or two primaries' {
            'folder', 'install', 'access', 'services', 'check', 'suspend', 'stop', 'initialize', 'settings', 'update', 'finish' |
                Should -BeIn $seen.Kills
            $seen.States -notmatch '^(adopted=False patroni=\d|adopted=True patroni=0) primaries=1$' | Should -BeNullOrEmpty
            $seen.States | Should -Contain 'adopted=True patroni=0 primaries=1'
        }

        It 'keeps the callback' {
            $seen.LastEvent | Should -Be 'on_role_change primary shop'
        }

        It 'does not disturb the other cluster in its etcd' {
            $seen.OtherBefore | Should -Match '^\d+ 200 other root shop$'
            $seen.OtherAfter | Should -Be $seen.OtherBefore
            $seen.KeysAfterRemoval | Should -BeNullOrEmpty
        }
    }
}

# One cluster with TLS, backups and the shipped settings, taken through every cmdlet that a playground can serve. Each step builds on the
# previous ones. TourCoverageTests in tests/Unit lists the remaining cmdlets.

BeforeAll {
    . "$PSScriptRoot/../Support/Common.ps1"
    . "$PSScriptRoot/../Support/Incidents.ps1"
    Import-Module (Get-PackedModule)
    $WarningPreference, $ConfirmPreference = 'SilentlyContinue', 'None'
    $name = "tour$PID"
    $playground = New-PgPlayground $name -Tls -Backup -TimeoutSec 240
    $session = $playground | Connect-PgCluster
    $env:PGPASSFILE, $env:PGUSER, $env:PGDATABASE = $playground.PasswordFile, 'postgres', 'app'

    # Runs a step while four clients commit through the pooler, and compares their ledger with the table afterwards.
    function Use-Writer([scriptblock] $Step, [switch] $AllowError) {
        $gap = Measure-PgWriteGap $Step -Writers 4 -PauseBetweenCommits 50ms
        $gap.Commits | Should -BeGreaterThan 0
        $gap.LostCommits, $gap.DoubledCommits, $gap.HungWriters | Should -Be 0, 0, 0
        if (-not $AllowError) { $gap.Errors | Should -BeNullOrEmpty }
    }

    function Assert-Success {
        $reports = @($input | Where-Object { $_ -is [PgCluster.OperationReport] })
        $reports.Outcome | Select-Object -Unique | Should -Be Succeeded -Because "$($reports.Error)"
    }

    # Runs SQL as an application does: with libpq, in a new session through the pooler.
    function Invoke-Client([string] $Sql, [string] $Uri = $playground.ClientUri) {
        $output = psql -XqAt -c $Sql $Uri 2>&1
        if ($LASTEXITCODE) { throw "$output" }
        $output
    }

    function Get-Primary { Get-PgClusterNode | Where-Object Role -EQ Primary }

    function Get-Standby { Get-PgClusterNode | Where-Object Role -EQ Standby | Select-Object -Last 1 }

    function Get-Value([string] $Sql) { (Get-PgClusterNode | Invoke-PgQuery "SELECT ($Sql) AS value").value }

    function Get-Backend([string] $Type) { (Invoke-PgQuery 'SELECT pid FROM pg_stat_activity WHERE backend_type = $1' $Type).pid }
}

AfterAll {
    $env:PGPASSFILE = $env:PGUSER = $env:PGDATABASE = $null
    Stop-Client
    Save-Log $playground
    Get-PgPlayground "$name*" | Remove-PgPlayground
}

Describe 'A tour of one cluster' -Tag Cluster {
    It 'connects, and shows the nodes, poolers and daemons' {
        Wait-Until { Get-PgBackup } 'the first backup' 120
        Wait-Healthy
        (Get-PgPlayground $name).Running | Should -BeTrue
        $null = Select-PgCluster $name
        (Get-PgClusterSession | Where-Object IsDefault).Id | Should -Be $session.Id
        (Get-PgCluster).Primary | Should -Be pg01
        (Get-PgClusterNode).Role | Should -Be Primary, Standby, Standby
        (Get-PgPooler).PointsTo | Should -Be (@("127.0.0.1:$((Get-Primary).Port)") * 4)
        Get-PgDaemon | Should -HaveCount 7
        Show-PgCluster -Once 6>&1 | Out-String | Should -Match 'pg01 +Primary'
        Invoke-Client 'SELECT pg_is_in_recovery()' (Get-PgConnectionString -User app) | Should -Be f
    }

    It 'passes every check that is selected by name, except those of unused features' {
        $page = Join-Path $PSScriptRoot '../../../docs/reference/checks.md'
        $documented = (Select-String '^\| `(\w+)` \|.*\| health check' $page).Matches | ForEach-Object { $_.Groups[1].Value }
        $unused = -split '
            AccessBypass ClusterSettings ApplicationCertificate Cascade DelayedStandby ExternalSlots VirtualAddress
            NodeSite Site SiteQuorum SiteSuccessor
            AgentStartsAtBoot HostLoss NoSecondStarter PoolerDefects ServiceLetsGo StoreRoles
            PatroniAnswers PatroniTls SqlAccess
            Fencing MemberOnline NoFailures NoLockFile NoMoveLeft NotInMaintenance NotInStandby OtherMoveLeft PacemakerAgrees
            PacemakerAnswers PacemakerQuorum StopsWithoutQuorum'
        $checks = Test-PgCluster -Check $documented -Detailed
        ($checks | Where-Object Status -EQ Failed).Name | Sort-Object | Should -Be ($unused | Sort-Object)
        Test-PgCluster -Check StatusListener, DamagedPages, BackupNode | Should -BeTrue
    }

    It 'judges the health by quorum, and routes a read to a standby that has the commit' {
        (Get-PgQuorum).HasQuorum | Should -BeTrue
        (Get-PgNodeHealth).Consensus | Should -Be Healthy, Healthy, Healthy
        Test-PgDurability | Should -BeTrue
        Invoke-Client 'CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders SELECT generate_series(1, 100)'
        $written = Invoke-Client 'SELECT pg_current_wal_flush_lsn()'
        Wait-Until { (Get-PgSyncedNode -PastLsn $written).Role -eq 'Standby' } 'a standby with the commit'
        (Get-PgSyncedNode -PastLsn $written | Invoke-PgQuery 'SELECT count(*) FROM orders WHERE id > @id' @{ id = 40 }).count |
            Should -Be 60
        { Invoke-PgQuery 'DELETE FROM orders WHERE id = @id' @{ orderId = 5 } } | Should -Throw -ErrorId 'InvalidArgument,*'
        $failure = Get-ErrorOf { Invoke-PgQuery 'SELEKT 1' -ErrorAction Stop }
        $failure.Exception.SqlState | Should -Be 42601
        $failure.ErrorDetails.RecommendedAction | Should -Be 'correct the statement'
    }

    It 'runs a planned failover without a client error, and records it' {
        Test-PgFailover pg02 | Should -BeTrue
        $typed = Get-ErrorOf ([scriptblock]::Create('Invoke-PgFailover pg09'))
        $remedy = [regex]::Escape($typed.ErrorDetails.RecommendedAction)
        "$typed" | Should -Not -Match $remedy
        "$(Get-ErrorOf { Invoke-PgFailover pg09 })" | Should -Match $remedy
        Use-Writer { Invoke-PgFailover -To pg02 -Reason 'kernel update' | Assert-Success }
        Invoke-Client 'SELECT inet_server_port()' | Should -Be (Get-PgClusterNode pg02).Port
        $report = Get-PgClusterHistory | Where-Object Why -EQ 'kernel update'
        (Wait-PgOperation $report.Id).NewPrimary | Should -Be pg02
        (Watch-PgPrimary | Select-Object -First 1).Primary | Should -Be pg02
        (Watch-PgCluster | Select-Object -First 1).Node | Should -Be pg02
        ($report | Get-PgClusterLog).Node | Should -Contain pg02
        (Get-PgClusterLog -Since $report.StartedAt).Node | Should -Contain pg02
        ((Get-PgClusterHistory $report.Id | Out-String).Trim() -split "`n")[-1] | Should -Match '^Failover of .*: Succeeded'
        (Get-PgClusterHistory -ExcludeRoutine).Id | Should -Contain $report.Id
        Get-PgClusterHistory -ExcludeRoutine | Where-Object { $_.Steps.Name -eq 'change' } | Should -BeNullOrEmpty
        $null = $report | Export-PgClusterReport "$TestDrive/failover.html"
        "$TestDrive/failover.html" | Should -FileContentMatch 'kernel update'
    }

    It 'schedules a failover, and cancels it' {
        Wait-Healthy
        { Invoke-PgFailover -At $null } | Should -Throw -ErrorId 'InvalidArgument,*'
        $scheduled = Invoke-PgFailover -At (Get-Date).AddHours(8)
        (Get-PgScheduledOperation).Id | Should -Be $scheduled.Id
        Remove-PgScheduledOperation $scheduled.Id
        Get-PgScheduledOperation | Should -BeNullOrEmpty
    }

    It 'pauses and restarts a pooler under its clients' {
        Use-Writer {
            (Suspend-PgPooler app -ExpirySec 30 -PassThru).State | Should -Be Paused
            Wait-Until { (Get-PgPooler app).ClientsWaiting -eq 4 } 'the writers to wait'
            (Resume-PgPooler app -PassThru).State | Should -Be Active
            $restart = Restart-PgPooler app
            $restart.NewPid | Should -Not -Be $restart.OldPid
        }
    }

    It 'finds and terminates a blocking session' {
        # After its online restart, PgBouncer 1.18 no longer passes a client's name to the server connections that it has inherited.
        $null = Start-Client 'BEGIN; SET LOCAL application_name = locker; LOCK orders;'
        Wait-Until { Get-PgActivity | Where-Object Query -Like 'LOCK*' } 'the lock'
        $reader = Start-Client 'SELECT FROM orders; \q'
        Wait-Until { Get-PgActivity | Where-Object IsRootBlocker } 'a blocked reader'
        $blocker = Get-PgActivity | Where-Object IsRootBlocker
        $blocker.Duration | Should -BeGreaterThan ([timespan]::Zero)
        $blocker.ApplicationName | Should -Be locker
        Get-PgActivity | Where-Object IsRootBlocker | Stop-PgActivity | Assert-Success
        Wait-Until { $reader.HasExited } 'the reader to finish'
        Stop-Client
    }

    It 'changes, compares, imports and resets settings' {
        Use-Writer {
            $report = Set-PgClusterSetting @{ work_mem = '8MB' }
            $report | Assert-Success
            ($report | Out-String).Trim() -split "`n" | Should -HaveCount 3
            (Get-PgClusterHistory -Kind settings -First 1).Details | Should -Match "work_mem: '.*' -> '8MB'"
            Get-Value "current_setting('work_mem')" | Should -Be '8MB', '8MB', '8MB'
            $file = Export-PgClusterSetting "$TestDrive/settings.conf"
            Reset-PgClusterSetting work_mem | Assert-Success
            (Get-PgClusterSetting work_mem).Value | Should -Be '4MB'
            (Compare-PgClusterSetting $file).Name | Should -Contain work_mem
            Import-PgClusterSetting $file | Assert-Success
            Invoke-Client 'SHOW work_mem' | Should -Be '8MB'
        }
    }

    It 'adds, removes and replaces access rules' {
        $rule, $direct = 'host postgres app all reject', "postgresql://app@127.0.0.1:$((Get-Standby).Port)/postgres"
        Use-Writer {
            Add-PgClusterAccess $rule | Assert-Success
            { Invoke-Client 'SELECT 1' $direct } | Should -Throw '*pg_hba.conf*'
            Remove-PgClusterAccess $rule | Assert-Success
            (Add-PgClusterAccess -Database 'my app', crm -User ann -Address 10.1.2.3 -WhatIf).NewValue |
                Should -Contain 'host "my app",crm ann 10.1.2.3/32 scram-sha-256'
            Invoke-Client 'SELECT 1' $direct | Should -Be 1
            Set-PgClusterAccess (@($rule) + (Get-PgClusterAccess | Where-Object Position).Rule) | Assert-Success
            { Invoke-Client 'SELECT 1' $direct } | Should -Throw '*pg_hba.conf*'
        }
    }

    It 'elects a standby after a crash, rewinds the old primary, and finds the row that only it had' {
        Wait-Healthy
        $old = Get-Primary
        Use-Writer -AllowError {
            # The WAL senders are stopped, so only the primary has the row when it is killed.
            $senders, $postmaster = (Get-Backend walsender), (Get-Content "$(Get-DataDirectory $old.Name)/postmaster.pid" -TotalCount 1)
            $sql = 'SET synchronous_commit = local; INSERT INTO orders VALUES (-1)'
            sh -c "kill -STOP $senders; psql -Xq -h 127.0.0.1 -p $($old.Port) -c '$sql'; kill -KILL $postmaster $senders"
            Wait-Until { (Get-PgCluster).Primary -notin $null, $old.Name } 'an election' 60
        }
        ($old | Wait-PgClusterNode).Role | Should -Be Standby
        Get-Value 'SELECT count(*) FROM orders' | Should -Be 100, 100, 100
        (Get-PgLostWrite $old.Name | Where-Object Table -Like '*orders').Sql | Should -Match 'INSERT.*-1'
    }

    It 'plans roles by failure domain, and moves the role of a node that is handed over' {
        $nodes = @{ name = 'a'; role = 'primary'; failure_domain = 'east' }, @{ name = 'b'; failure_domain = 'east' },
            @{ name = 'c'; failure_domain = 'west' }, @{ name = 'd'; failure_domain = 'north' }
        (($nodes | Get-PgRolePlan).Members | Where-Object After -EQ Voter).Node | Sort-Object | Should -Be a, c, d
        Wait-Healthy
        $node = (Get-Standby).Name
        Use-Writer {
            Set-PgClusterNode $node -Weight 10 -FailureDomain west | Assert-Success
            (Get-PgClusterNode $node).FailureDomain | Should -Be west
            Invoke-PgHandover $node 'new disk' | Assert-Success
            Invoke-Client 'SHOW synchronous_standby_names' | Should -Not -Match $node
            $null = Resume-PgClusterNode $node
            Wait-Until { ((Invoke-PgRoleAdjustment).Members | Where-Object Node -EQ $node).After -eq 'Voter' } 'the node to vote again' 60
        }
    }

    It 'suspends, stops, starts, restarts and maintains a standby' {
        Wait-Healthy
        $node = Get-Standby
        Use-Writer {
            $null = Suspend-PgClusterNode $node 'new memory'
            (Get-PgCluster).SuspendedNodes.Name | Should -Be $node.Name
            Stop-PgClusterNode $node | Assert-Success
            (Get-PgClusterNode $node).State | Should -Be Stopped
            Start-PgClusterNode $node | Assert-Success
            $null = (Get-PgCluster).SuspendedNodes | Resume-PgClusterNode
            $started = ($node | Wait-PgClusterNode | Invoke-PgQuery 'SELECT pg_postmaster_start_time() AS at').at
            (Invoke-PgMaintenance $node { Restart-PgClusterNode $_ | Assert-Success }).Succeeded | Should -BeTrue
            ($node | Invoke-PgQuery 'SELECT pg_postmaster_start_time() AS at').at | Should -BeGreaterThan $started
        }
    }

    It 'removes a node, adds it with an empty disk, cancels its base backup, and repairs it' {
        Wait-Healthy
        $node = Get-Standby
        $data, $checkpointer = (Get-DataDirectory $node.Name), (Get-Backend checkpointer)
        $http = [regex]::Match((Get-Content $playground.ConfigFile -Raw), "(?s)name = `"$($node.Name)`".*?http = `"(.*?)`"").Groups[1].Value
        Use-Writer {
            Remove-PgClusterNode $node -StopServer | Assert-Success
            (Get-PgClusterNode).Name | Should -Not -Contain $node.Name
            Wait-Until { -not (Test-Path "$data/postmaster.pid") } 'the server to stop'
            find $data -mindepth 1 -delete

            # A base backup waits for a checkpoint.
            sh -c "kill -STOP $checkpointer"
            try {
                Add-PgClusterNode $node.Name $node.Host -Port $node.Port -Agent $node.Agent -Http $http -DataDirectory $data -NoWait |
                    Assert-Success
                Wait-Until { (Get-PgClusterNode $node).Job } 'the base backup to begin' 60
                Stop-PgClusterJob $node
                (Get-PgClusterNode $node).Job | Should -BeNullOrEmpty
            }
            finally { sh -c "kill -CONT $checkpointer" }
            Repair-PgClusterNode $node | Assert-Success
        }
        Get-Value 'SELECT count(*) FROM orders' | Should -Be 100, 100, 100
    }

    It "replaces the leader's agent in place, which then uses a new notification receiver" {
        Wait-Healthy
        $primary = (Get-Primary).Name
        $daemon, $received = (Get-PgDaemon "supervise-$primary"), "$($playground.Path)/$primary/notification.json"
        Add-Content $playground.ConfigFile "`n[[notifications]]`nname = 'file'`ntype = 'program'`ncommand = ['/usr/bin/tee', '$received']"
        Use-Writer {
            (Test-PgDaemonUpgrade $daemon.Name).Succeeded | Should -BeTrue
            Update-PgDaemon $daemon.Name -DrainTimeoutSec 1 | Assert-Success
        }
        (Get-PgDaemon $daemon.Name).Pid -ne $daemon.Pid | Should -BeTrue
        (Get-PgCluster).Primary | Should -Be $primary
        Test-PgNotification -Node $primary -ConfigFile $playground.ConfigFile | Should -BeTrue
        $received | Should -FileContentMatch $name
    }

    It 'takes, tests and removes backups' {
        $first = (Get-PgBackup)[0]
        Use-Writer { (Backup-PgCluster -Type Full | Test-PgBackup).Passed | Should -BeTrue }
        $last = Get-PgBackup -Last 1
        $last.Size | Should -BeGreaterThan 1MB
        (Get-PgBackup | Where-Object StartTime -GT $first.StartTime).Label | Should -Be $last.Label
        $null = $first | Remove-PgBackup
        (Get-PgBackup).Label | Should -Not -Contain $first.Label
    }

    It 'restores the cluster to the time before a table was dropped' {
        Invoke-Client 'INSERT INTO orders VALUES (101)'
        $before = (Invoke-PgQuery 'SELECT clock_timestamp() AS at').at
        Invoke-Client 'DROP TABLE orders'
        Restore-PgCluster $before | Assert-Success
        Invoke-Client 'SELECT count(*) FROM orders' | Should -Be 101
        Get-Item "$($playground.Path)/*/*before-restore*" | Should -Not -BeNullOrEmpty
        $null = Complete-PgClusterRestore
        Get-Item "$($playground.Path)/*/*before-restore*" | Should -BeNullOrEmpty
        Wait-Healthy
    }

    It 'releases the cluster, and adopts it again' {
        Use-Writer {
            Unregister-PgCluster | Assert-Success
            Invoke-Client 'SELECT count(*) FROM pg_replication_slots' | Should -Be 0
            Initialize-PgCluster | Assert-Success
            Invoke-Client 'SELECT count(*) FROM pg_replication_slots' | Should -Be 2
        }
    }

    It 'restarts every server for a setting without a client error' {
        Wait-Healthy
        Use-Writer { Set-PgClusterSetting @{ wal_level = 'logical' } | Assert-Success }
        Get-Value "current_setting('wal_level')" | Should -Be logical, logical, logical
    }

    It 'moves the live application to another database' {
        Wait-Healthy
        Invoke-PgQuery 'CREATE DATABASE app_new OWNER app'
        $server = $playground.Servers | Where-Object Name -EQ (Get-Primary).Name
        $old, $new = 'app', 'app_new' | ForEach-Object { $server.Uri -replace '\w+$', $_ }
        $limit = @{ HelloWindow = 0.5 }
        Use-Writer {
            Compare-PgDatabase $old $new | Should -Not -BeNullOrEmpty
            $null = New-PgSwitchover $old $new -CopySchema -Limit $limit
            $plan = Test-PgSwitchover $old $new -Limit $limit -Detailed
            $plan.Steps | Should -Not -BeNullOrEmpty -Because "$($plan.Checks | Where-Object Status -EQ Failed)"
            Stop-PgSwitchover $old $new -Reason 'not yet' -Limit $limit
            (Get-PgSwitchoverLog $old $new).Type | Should -Contain cancel
            (Reset-PgSwitchover $old $new -Limit $limit).State | Should -Be Idle
            Start-PgSwitchover $old $new -Wait -Limit $limit | Assert-Success
            (Get-PgSwitchover $old $new).State | Should -Be Done
            (Complete-PgSwitchover $old $new).WayBack | Should -BeFalse
        }
        Invoke-Client 'SELECT current_database(), count(*) FROM orders' | Should -Be 'app_new|101'
        $env:PGDATABASE = $null
        $default = (Invoke-PgQuery 'SELECT current_database() AS name' -WarningVariable warnings).name
        $env:PGDATABASE = 'app'
        $default, "$warnings" | Should -Be app_new, ''
        $null = Get-PgClusterNode | Invoke-PgQuery 'SELECT 1' -WarningVariable warnings
        $warnings -match 'has replaced the database app ' | Should -HaveCount 1
        $null = Get-PgConnectionString -Direct -WarningVariable warnings 3>$null
        "$warnings" | Should -Match 'has replaced the database app '
        $null = Get-PgConnectionString -Direct -Database app_new -WarningVariable warnings 3>$null
        "$warnings" | Should -Not -Match 'has replaced'
    }

    It 'holds an election on request when the leader is lost in maintenance mode' {
        $old = (Get-Primary).Name
        Stop-PgDaemon "supervise-$old"
        $null = Suspend-PgCluster 10m 'new switches'
        (Get-PgCluster).Suspension | Should -Not -BeNullOrEmpty
        (Get-PgClusterNode $old).State | Should -Be Unreachable
        Wait-Until { (Test-PgCluster -Check OneLeader -Detailed).Reason -eq 'NoPrimary' } 'the leader lease to expire' 60
        Invoke-PgElection | Assert-Success
        $null = Resume-PgCluster
        (Get-PgCluster).Suspension | Should -BeNullOrEmpty
        Invoke-Client 'INSERT INTO orders VALUES (102); SELECT count(*) FROM orders' | Should -Be 102
        (Test-PgCluster -Check AgentAnswers -Detailed | Where-Object Status -EQ Failed).Node | Should -Be $old
    }

    It 'writes the configuration and the certificates of another cluster' {
        New-PgClusterConfig | Set-Content "$TestDrive/cluster.toml"
        $certificates = New-PgClusterCertificate "$TestDrive/cluster.toml" "$TestDrive/ca"
        $certificates.Name | Should -Contain pg01
        $certificates.Path | Should -Exist
    }

    It 'disconnects, and removes the playground with its processes' {
        Save-Log $playground
        Disconnect-PgCluster $session
        $session.IsOpen | Should -BeFalse
        Remove-PgPlayground $name
        $playground.Path | Should -Not -Exist
        { Invoke-Client 'SELECT 1' } | Should -Throw
    }
}

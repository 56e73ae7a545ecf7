# Tests the reports in a real browser, the live view in a real terminal, and the alert rules and dashboard in promtool. All tests share
# one playground, and depend on their order. The screenshots stay in artifacts/screenshots. With UPDATE_SCREENSHOTS=1, they replace those
# in docs/images.
BeforeDiscovery {
    $hasNode = (Get-Command node -ErrorAction Ignore) -and [version](node --version).TrimStart('v') -ge '26.0'
    $noBrowser = -not ($hasNode -and (Get-Command chromium -ErrorAction Ignore))
    $noTerminal = -not (Get-Command tmux -ErrorAction Ignore)
    $noPromtool = -not (Get-Command promtool, "$PSScriptRoot/../../../artifacts/tools/prometheus/usr/bin/promtool" -ErrorAction Ignore)
}

BeforeAll {
    . "$PSScriptRoot/../Support/Common.ps1"
    $module = Get-PackedModule
    Import-Module $module
    $agent = Join-Path (Split-Path $module) 'bin/agent/pgcluster'
    $shots = Join-Path $Repository 'artifacts/screenshots'
    Remove-Item $shots -Recurse -ErrorAction Ignore
    $null = New-Item $shots -ItemType Directory
    $name = $env:UPDATE_SCREENSHOTS ? 'webshop' : "shop$PID"
    $playground = New-PgPlayground $name
    $env:PGCLUSTER_CONFIG_FILE = $playground.ConfigFile
    $WarningPreference = 'SilentlyContinue'

    function Wait-Calm {
        Wait-Until { -not (Get-PgClusterNode | Where-Object State -NE Running) -and (Test-PgCluster) -and
            (Test-PgFailover) } 'a calm cluster' 120
    }

    function Invoke-Tmux { tmux -u -f /dev/null -S (Join-Path $playground.Path 'tmux') @args }

    function Send-Line([string] $Text) { Invoke-Tmux send-keys $Text Enter }

    function Wait-Screen([string] $Pattern) {
        try { Wait-Until { Start-Sleep -Milliseconds 200; (Invoke-Tmux capture-pane -p | Out-String) -cmatch $Pattern } $Pattern 90 }
        catch { throw "$_ on this screen:`n$(Invoke-Tmux capture-pane -p | Out-String)" }
    }

    # A PowerShell at its prompt, with the module and the playground at hand.
    function Open-Terminal {
        $start = "Remove-Module PSReadLine; Import-Module '$module'; Set-Alias pgcluster '$agent'; function prompt { 'ready> ' }"
        Invoke-Tmux new-session -d -x 108 -y 22 env -u NO_COLOR POWERSHELL_UPDATECHECK=Off @Pwsh -NoLogo -NoProfile -NoExit -Command $start
        Wait-Screen 'ready>'
    }

    Wait-Calm
}

AfterAll {
    $env:PGCLUSTER_CONFIG_FILE = $null
    if ($playground) { Remove-PgPlayground $name -Confirm:$false -ErrorAction Ignore }
}

Describe 'Monitoring' -Tag Cluster -Skip:$noPromtool {
    BeforeAll {
        $promtool = @(Get-Command promtool, "$Repository/artifacts/tools/prometheus/usr/bin/promtool" -ErrorAction Ignore)[0]
        $rules = "$Repository/packaging/monitoring/alerts.yml"
        Wait-Until {
            -not ($playground.Servers | Where-Object {
                (Invoke-RestMethod ([uri]::new([uri]$_.Http, '/metrics'))) -match '(node_healthy|checks_current)\{.*\} (0|-1)'
            })
        } 'all votes and checks'
        $pages = $playground.Servers | ForEach-Object { Invoke-RestMethod ([uri]::new([uri]$_.Http, '/metrics')) }
        $samples = @($pages -split "`n" -match '^pgcluster_') + 'up{job="pgcluster"} 1'

        # Only a cluster with TLS has this one. The clock of promtool begins at 0.
        $samples += 'pgcluster_certificate_expiry_timestamp_seconds{option="tls.cert_file"} 9000000'

        # These need a proxy with an http address, a receiver, an etcd that is nearly full, and a node out of service.
        $samples += 'pgcluster_proxy_in_sync{proxy="app"} 1', 'pgcluster_check_status{check="StoreSpace"} 0',
            "pgcluster_check_status{cluster=`"$name`",check=`"NodeInService`"} 0",
            'pgcluster_notifications_pending{receiver="ops"} 0', 'pgcluster_notifications_dropped_total{receiver="ops"} 0'

        # Replays the agents' metrics for 40 minutes, and requires each query to return 1 at the end. Each key of $Change is a pattern for
        # the series that get its value instead. In promtool's notation, '1+0x9 0' is 1 for the first ten minutes, and then 0.
        function Assert-Query([hashtable] $Change, [string[]] $Query) {
            $series = foreach ($sample in $samples) {
                $id, $value = $sample -split ' '
                $Change.Keys | Where-Object { $id -match $_ } | ForEach-Object { $value = $Change[$_] }
                @{ series = $id; values = "$value+0x40" }
            }
            $asked = @($Query | ForEach-Object { @{ expr = $_; eval_time = '40m'; exp_samples = @(@{ labels = '{}'; value = 1 }) } })
            @{
                rule_files = @($rules)
                tests      = @(@{ interval = '1m'; input_series = $series; promql_expr_test = $asked })
            } | ConvertTo-Json -Depth 9 | Set-Content "$TestDrive/case.yml"
            $said = & $promtool test rules "$TestDrive/case.yml" 2>&1
            $LASTEXITCODE | Should -Be 0 -Because "$said"
        }
    }

    It 'has metrics and rules that promtool accepts' {
        $said = $pages[0] | & $promtool check metrics 2>&1
        $LASTEXITCODE | Should -Be 0 -Because "$said"
        $said = & $promtool check rules $rules 2>&1
        $LASTEXITCODE | Should -Be 0 -Because "$said"
    }

    It 'has data for every panel of the dashboard' {
        $queries = (Get-Content "$Repository/packaging/monitoring/dashboard.json" | ConvertFrom-Json).panels.targets.expr

        # The playground has no backups, second site, address or failing client. The reference, which is generated, must have their metrics.
        $reference = Get-Content -Raw "$Repository/docs/reference/metrics.md"
        $optional = [regex]::Matches("$queries", 'pgcluster_(backup|site|address|virtual|clients_failing)\w+').Value | Sort-Object -Unique
        foreach ($metric in $optional) {
            $reference | Should -Match "``$metric``"
            $samples += "$metric{cluster=`"$name`"} 1"
        }
        Assert-Query @{} ($queries.Replace('$cluster', $name) | ForEach-Object { "group($_)" })
    }

    It 'is silent about a sound cluster, and about a node that is out of service' {
        Assert-Query @{} 'absent(ALERTS)'
        Assert-Query @{ '_streaming.*pg03|_healthy.*peer="pg03' = 0; '_lag_.*pg03' = 99; '_suspended.*pg03' = 1 } 'absent(ALERTS)'
        Assert-Query @{ '"StandbyStreams|"Consensus' = 2; '"NodeInService' = 1 } 'absent(ALERTS)'
    }

    It 'raises <Alert>' -ForEach @(
        @{ Alert = 'NoPrimary'; Change = @{ '_primary' = 0 } }
        @{ Alert = 'TwoPrimaries'; Change = @{ '_primary.*pg03' = 1 } }
        @{ Alert = 'ClientsPaused'; Change = @{ '_paused.*pg03' = 1 } }
        @{ Alert = 'EtcdUnreachable'; Change = @{ '_reachable.*pg03' = 0 } }
        @{ Alert = 'CommitsBlocked'; Change = @{ '_standbys_streaming' = 0 } }
        @{ Alert = 'NoSynchronousStandby'; Change = @{ '_standbys_required' = '1+0x9 0' } }
        @{ Alert = 'EtcdRefusesWrites'; Change = @{ '_writable' = 0 } }
        @{ Alert = 'EtcdNearlyFull'; Change = @{ '"StoreSpace' = 1 } }
        @{ Alert = 'ProxyOutOfSync'; Change = @{ '_in_sync' = 0 } }
        @{ Alert = 'NoSuccessor'; Change = @{ '"Successor' = 2 } }
        @{ Alert = 'CheckFails'; Change = @{ 'pg03.*"ReplicationConnection' = 2 } }
        @{ Alert = 'CheckFails'; Change = @{ '"StandbyStreams' = 2 } }
        @{ Alert = 'ChecksMissing'; Change = @{ '_checks_current.*pg03' = 0 } }
        @{ Alert = 'FailoverSuspended'; Change = @{ '"NotSuspended' = 1 } }
        @{ Alert = 'NotificationsFail'; Change = @{ '_pending' = 1 } }
        @{ Alert = 'NotificationsFail'; Change = @{ '_dropped' = '0+0x9 1' } }
        @{ Alert = 'AgentDown'; Change = @{ '^up' = 0 } }
        @{ Alert = 'NodeUnhealthy'; Change = @{ '_healthy.*peer="pg03' = 0 } }
        @{ Alert = 'TooFewObservers'; Change = @{ '_present' = 1 } }
        @{ Alert = 'StandbyNotStreaming'; Change = @{ '_streaming.*pg03' = 0 } }
        @{ Alert = 'StandbyLags'; Change = @{ '_lag_.*pg03' = 61 } }
        @{ Alert = 'ArchiveBacklog'; Change = @{ '_backlog.*pg01' = 17 } }
        @{ Alert = 'SlotHoldsRows'; Change = @{ '_xmin_age.*pg01' = 60000000 } }
        @{ Alert = 'IdsRunOut'; Change = @{ '_transaction_id_age.*pg01' = 1100000000 } }
        @{ Alert = 'IdsRunOut'; Change = @{ '_multixact_id_age.*pg01' = 1100000000 } }
        @{ Alert = 'PoolerNearlyFull'; Change = @{ '_pooler_clients' = 80; '_pooler_max_clients' = 100 } }
        @{ Alert = 'CertificateEnds'; Change = @{ '_certificate' = 86400 } }
        @{ Alert = 'ConfigurationsDiffer'; Change = @{ '_hash.*pg03' = 1 } }
        @{ Alert = 'NewTimeline'; Change = @{ '_timeline' = '1+0x35 2' } }
    ) {
        Assert-Query $Change "group(ALERTS{alertname='PgCluster$Alert', alertstate='firing'})"
    }
}

Describe 'The live view' -Tag Cluster -Skip:$noTerminal {
    BeforeEach { Open-Terminal }
    AfterEach { Invoke-Tmux kill-session }

    It 'only looks, and gives the terminal back: <_>' -ForEach 'Show-PgCluster', 'pgcluster top' {
        $primary = (Get-PgCluster).Primary
        foreach ($end in 'q', 'C-c') {
            Send-Line $_
            Wait-Screen "(?s)primary $primary.*failover candidate"
            foreach ($key in @{ c = '── checks.*(Passed|Warning) +\w+'; h = '── history'; f = "$primary → pg" }.GetEnumerator()) {
                Invoke-Tmux send-keys $key.Name
                Wait-Screen "(?s)^(?!.*loading…).*$($key.Value)"
            }
            Invoke-Tmux send-keys $end
            Wait-Screen 'ready>\s*$'

            # The terminal has left the alternate screen, shows its cursor, and wraps lines again.
            Invoke-Tmux display-message -p '#{alternate_on} #{cursor_flag} #{wrap_flag}' | Should -Be '0 1 1'
        }
        (Get-PgCluster).Primary | Should -Be $primary
    }

    It 'is plain text when it is assigned, piped or redirected' {
        # The 42 on the screen shows that all commands have ended.
        Send-Line ("`$a = Show-PgCluster; `$a > $TestDrive/1; Show-PgCluster > $TestDrive/2; " +
            "Show-PgCluster | Out-File $TestDrive/3; pgcluster top > $TestDrive/4; 6 * 7")
        Wait-Screen '(?m)^42$'
        1..4 | ForEach-Object { Get-Content "$TestDrive/$_" -Raw | Should -Match "^$name  primary[^\e]*└─[^\e]*$" }
        Invoke-Fresh "Import-Module '$module'; Show-PgCluster" | Should -Match "^$name  primary"
    }

    It 'follows a failover' {
        Send-Line 'Show-PgCluster -Interval 300ms'
        Wait-Screen 'failover candidate'
        $null = Measure-PgWriteGap {
            $report = Invoke-PgFailover -Reason 'new disks' -Confirm:$false
            Wait-Screen "(?s)primary $($report.NewPrimary)  nodes 3/3(?=.*failover candidate)(.*[▁-▇]{10}){2}.*new disks"
            Invoke-Tmux capture-pane -p -e > "$shots/live.ansi"
        }
    }

    It 'has bars of steps at the end of a command' {
        Wait-Calm
        Send-Line 'pgcluster failover --yes --reason "monthly drill"'
        Wait-Screen '(?s)promote[ ░]+█.*no return.*░ clients waited.*ready>'
    }
}

Describe 'A report' -Tag Cluster {
    BeforeEach { Wait-Calm }

    It 'reads a month in the Gregorian calendar under <_>' -ForEach 'th-TH', 'ar-SA' {
        $before = [cultureinfo]::CurrentCulture
        try {
            [cultureinfo]::CurrentCulture = $_
            Export-PgClusterReport "$TestDrive/$_.html" -Month 2020-01 | Get-Content -Raw | Should -Match 'January 2020'
        }
        finally { [cultureinfo]::CurrentCulture = $before }
    }

    It 'is refused before the failover that is piped in begins' {
        $primary = (Get-PgCluster).Primary
        'mine' > "$TestDrive/there.html"
        { Invoke-PgFailover -Confirm:$false | Export-PgClusterReport "$TestDrive/there.html" } | Should -Throw -ErrorId 'FileExists*'
        { Invoke-PgFailover -Confirm:$false | Export-PgClusterReport "$TestDrive/no/such.html" } | Should -Throw -ErrorId 'FileNotWritten*'
        (Get-PgCluster).Primary | Should -Be $primary
        Export-PgClusterReport "$TestDrive/there.html" -Force -WhatIf
        Get-Content "$TestDrive/there.html" | Should -Be 'mine'
    }

    It 'says what is wrong with its input' {
        { Test-PgCluster | Export-PgClusterReport "$TestDrive/a.html" } | Should -Throw '*-Detailed*'
        { Export-PgClusterReport "$TestDrive/a.html" -Month 2999-01 } | Should -Throw '*no history for 2999-01*'
        { Export-PgClusterReport "$TestDrive/a.html" -Month 11 } | Should -Throw '*such as*'
        "$TestDrive/a.html" | Should -Not -Exist
    }

    It 'shows a failover' {
        Measure-PgWriteGap -PassThru { Invoke-PgFailover -Reason 'kernel update' -Confirm:$false } |
            Export-PgClusterReport "$shots/failover.html" | Get-Content -Raw |
            Should -Match "(?s)kernel update.*>0</b>commits lost.*class='commits'.*point of no return.*>Before<.*>After<.*>Preflight<"
        Get-PgClusterHistory | Where-Object Why -EQ 'kernel update' | Export-PgClusterReport "$TestDrive/past.html" | Get-Content -Raw |
            Should -Match 'point of no return'
    }

    It 'shows a check with its remedies' {
        $null = Suspend-PgCluster 30m 'network maintenance'
        try { $page = $playground | Export-PgClusterReport "$shots/check.html" | Get-Content -Raw }
        finally { $null = Resume-PgCluster }
        $page | Should -Match '(?s)Warning.*network maintenance.*Remedy.*checks passed.*MAINTENANCE MODE'
    }

    It 'shows a failover that was rolled back' {
        $client = Start-Process psql "-Xq -o /dev/null $($playground.ClientUri) -c `"select pg_sleep(300)`"" -PassThru -RedirectStandardError "$TestDrive/psql"
        $impatient = Connect-PgCluster $playground.ConfigFile -Option @{
            # One attempt that is longer than the query is old, so that there is a pause to undo.
            'failover.pause_timeout' = '9s'; 'failover.pause_attempt' = '9s'
            'failover.blocker_timeout' = '1s'; 'failover.blocker_age' = '100ms'
        }
        try {
            Wait-Until { (Test-PgFailover -Detailed).Blockers.Count } 'the long query to be seen'
            $page = Invoke-PgFailover -Confirm:$false -ErrorAction Ignore | Export-PgClusterReport "$shots/undone.html" | Get-Content -Raw
        }
        finally {
            /bin/sh -c "kill -INT $($client.Id)"
            Disconnect-PgCluster $impatient
        }
        $page | Should -Match "(?s)RolledBack.*PauseTimeout.*class='failed'.*class='undone'"
        $page | Should -Not -Match 'point of no return'
    }

    It 'shows a database move' {
        $server = ($playground.Servers | Where-Object Name -EQ (Get-PgCluster).Primary).Uri -replace '/[^/]*$'
        psql -Xq "$server/app" -c 'create database app_next owner app' `
            -c 'create table orders (id int primary key, what text); insert into orders select g, md5(g::text) from generate_series(1, 100000) g'
        New-PgSwitchover "$server/app" "$server/app_next" -CopySchema |
            Start-PgSwitchover -Limit @{ HelloWindow = 0.5 } -Reason 'new database' -Wait -Confirm:$false |
            Export-PgClusterReport "$shots/move.html" | Get-Content -Raw |
            Should -Match '(?s)Database move.*Succeeded.*clients paused.*point of no return.*active.*>Preflight<'
    }

    It 'shows an unplanned failover' {
        $lost = (Get-PgCluster).Primary
        Stop-Process -Id ($playground.Processes | Where-Object Name -EQ "agent-$lost").Pid
        Wait-Until { Start-Sleep 1; Get-PgClusterHistory | Where-Object Kind -EQ takeover } 'a standby to take over' 120
        Get-PgClusterHistory | Where-Object Kind -EQ takeover | Export-PgClusterReport "$shots/takeover.html" | Get-Content -Raw |
            Should -Match "(?s)Automatic failover of.*$lost.*class='down'"
        Show-PgCluster | Out-String | Should -Match "(?m)^× $lost "
    }
}

Describe 'The reports of all that' -Tag Cluster {
    It 'are in this month and in no other' {
        Export-PgClusterReport "$shots/month.html" -Month ([datetime]::UtcNow) | Get-Content -Raw |
            Should -Match '(?s)>1</b>unplanned.*>1</b>did not succeed.*Primary over time.*kernel update'
        Export-PgClusterReport "$TestDrive/empty.html" -Month 2020-01 | Get-Content -Raw | Should -Match '>0</b>operations'
    }

    It 'can be read in light, dark, print and on a phone, without scripts or a network' -Skip:$noBrowser {
        $null = npm ci --prefer-offline --prefix "$PSScriptRoot/Browser"
        node "$PSScriptRoot/Browser/look.mjs" (Get-Command chromium).Source (Get-ChildItem $shots).FullName | Should -BeNullOrEmpty
        $LASTEXITCODE | Should -Be 0
        Get-ChildItem $shots -Filter *.dark.png | Should -HaveCount 6
        if ($env:UPDATE_SCREENSHOTS) {
            'failover', 'move', 'check', 'month', 'live' | ForEach-Object {
                pngquant --force --strip --nofs --output "$Repository/docs/images/$_.png" 64 "$shots/$_.png"
            }
        }
    }
}

Describe 'The live view without etcd' -Tag Cluster -Skip:$noTerminal {
    AfterAll { Invoke-Tmux kill-session }

    It 'says so, and goes on showing the nodes' {
        Open-Terminal
        Send-Line 'pgcluster top'
        Wait-Screen 'etcd has quorum'
        Stop-Process -Id ($playground.Processes | Where-Object Name -Like 'etcd*').Pid
        Wait-Screen '(?s)NO QUORUM.*pg03'
        Invoke-Tmux send-keys q
        Wait-Screen 'ready>\s*$'
    }
}

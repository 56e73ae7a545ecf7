# Pipelines and the supplied runbooks, on two real clusters with equal node names. $a is asynchronous, and is the default session.
# $b has only a file in the configuration folder.

BeforeAll {
    . "$PSScriptRoot/../../Support/Common.ps1"
    $module = Import-Module (Get-PackedModule) -PassThru
    $examples = Join-Path $module.ModuleBase examples
    $WarningPreference, $ConfirmPreference = 'SilentlyContinue', 'None'
    $a, $b = "pipea$PID", "pipeb$PID"
    $playgrounds =
        (New-PgPlayground $a -Nodes 2 -EtcdMembers 1 -Asynchronous -TimeoutSec 300), (New-PgPlayground $b -EtcdMembers 1 -TimeoutSec 300)
    $homeBefore, $env:XDG_CONFIG_HOME = $env:XDG_CONFIG_HOME, "$TestDrive"
    $null = New-Item "$TestDrive/pgcluster" -ItemType Directory
    $playgrounds.ForEach{ Copy-Item $_.ConfigFile "$TestDrive/pgcluster/$($_.Name).toml" }
    $null = Connect-PgCluster $a

    function Copy-Serialized($Value) { [Management.Automation.PSSerializer]::Deserialize([Management.Automation.PSSerializer]::Serialize($Value)) }

    function Wait-Ready { Wait-Until { ($a, $b | Test-PgFailover -Quiet) -and ($a, $b | Test-PgCluster -Quiet) } 'healthy clusters' 120 }
}

AfterAll {
    $env:XDG_CONFIG_HOME = $homeBefore
    if ($a) { Remove-PgPlayground $a, $b -ErrorAction Ignore }
}

Describe 'Every output type' -Tag Cluster, Soak {
    BeforeAll {
        . "$PSScriptRoot/OutputTypes.ps1"
        $cmdlets = Get-Command -Module PgCluster
        $types = Get-OutputType

        function New-Sample([type] $Type) { New-OutputSample $Type @{ Cluster = $b; ConfigFile = "$TestDrive/pgcluster/$b.toml" } }
    }

    # A cmdlet reports the cluster that it opens, so most pairs can be stopped there. They would otherwise take an hour.
    It 'makes every cmdlet act on its cluster, or fail with the cause' {
        $samples = foreach ($type in $types) { ($one = New-Sample $type); Copy-Serialized $one }
        $values = @{ ScriptBlock = {}; IDictionary = @{ work_mem = '8MB' }; TimeSpan = 60; Int32 = 18 }
        Set-Content "$TestDrive/settings.toml" ''
        $reached = 0
        $wrong = foreach ($cmdlet in $cmdlets.Where{ $_.Parameters.ContainsKey('Cluster') -and $_.Name -ne 'Export-PgClusterReport' }) {
            $arguments = $cmdlet.Parameters.ContainsKey('WhatIf') ? @{ WhatIf = $true } : @{}
            $set = ($cmdlet.ParameterSets | Sort-Object { -not $_.IsDefault })[0]
            foreach ($parameter in $set.Parameters.Where{ $_.IsMandatory -and -not $_.ValueFromPipeline -and -not $_.ValueFromPipelineByPropertyName }) {
                $arguments[$parameter.Name] =
                    $values[$parameter.ParameterType.Name] ?? ($cmdlet.Verb -eq 'Import' ? "$TestDrive/settings.toml" : 'other')
            }

            foreach ($sample in $samples) {
                # The first verbose message names the cluster that the cmdlet has opened.
                $first = try { $sample | & $cmdlet @arguments -Verbose *>&1 | Select-Object -First 1 } catch { $_ }
                if ("$first" -like "Opened cluster '$b'*") { $reached++ }
                elseif ("$first" -notmatch 'does not name a|mandatory parameters') { "$($sample.PSTypeNames[0]) | ${cmdlet}: $first" }
            }
        }

        $wrong -join "`n" | Should -BeNullOrEmpty
        $reached | Should -BeGreaterThan (30 * $samples.Count)
    }

    It 'selects only its own node for a change, piped or as an argument' {
        $null = Connect-PgCluster $b
        $null = Select-PgCluster $a
        $selected = foreach ($type in $types.Where{ $_.Name -notin 'ClusterSummary', 'PlaygroundInfo' }) {
            $sample = New-Sample $type
            foreach ($call in { $sample | Set-PgClusterNode -Weight 9 -WhatIf },
                { Set-PgClusterNode (Copy-Serialized $sample) -Weight 9 -WhatIf }) {
                try { (& $call)[0].ForEach{ "$($_.Cluster)/$($_.Node)" } } catch { "$_" | Should -Match 'does not name a node' }
            }
        }

        Disconnect-PgCluster $b
        $selected.Count | Should -BeGreaterThan 50
        $selected | Sort-Object -Unique | Should -Be "$b/pg02"
    }
}

Describe 'A pipeline' -Tag Cluster {
    BeforeEach { Wait-Ready }

    It 'of several standbys runs one failover, whose report composes also after a job' {
        $report = Get-PgClusterNode -Cluster $b | Where-Object Role -EQ Standby | Invoke-PgFailover
        @(Get-PgClusterHistory -Cluster $b -Kind failover -Since 10m).Id | Should -Be $report.Id
        Get-PgClusterHistory -Kind failover | Should -BeNullOrEmpty
        Get-PgClusterHistory -Cluster $b -Since (Get-Date).AddHours(1) | Should -BeNullOrEmpty
        (Get-PgClusterHistory -Cluster $b -Kind failover | Out-String).Trim().Split("`n")[-1] |
            Should -Match 'failover +Succeeded +pg01 -> pg0'
        "$($report | Wait-PgClusterNode)" | Should -Be "$b/pg01 $b/pg02 $b/pg03"

        $copy = Start-Job { Get-PgClusterHistory -Cluster $using:b -Kind failover } | Receive-Job -Wait -AutoRemoveJob
        $copy.Steps.Name | Should -Be $report.Steps.Name
        ($copy | Get-PgClusterLog).Cluster | Sort-Object -Unique | Should -Be $b
        $copy | Export-PgClusterReport "$TestDrive/copy.html" | Get-Content -Raw | Should -Match promote
    }

    It '<Pipeline> returns <Expected>' -ForEach @(
        @{ Pipeline = { ('pg02' | Get-PgClusterNode).Name }; Expected = 'pg02' }
        @{ Pipeline = { (Get-PgClusterNode pg03 -Cluster $b | Get-PgDaemon).Name }; Expected = 'supervise-pg03' }
        @{ Pipeline = { (Get-PgClusterNode pg03 -Cluster $b | Get-PgClusterSetting -Name work_mem).Nodes }; Expected = 'pg03' }
        @{ Pipeline = { @(Get-PgCluster $a, $b | Get-PgClusterNode | Get-PgConnectionString).Count }; Expected = 2 }
        @{ Pipeline = { (Test-PgFailover -Detailed -Cluster $b | Invoke-PgFailover -WhatIf)[0].Cluster -eq $b }; Expected = $true }
        @{ Pipeline = { (Get-PgCluster $b | Get-PgClusterNode | Restart-PgClusterNode -WhatIf)[0].Cluster -eq $b }; Expected = $true }
        @{ Pipeline = { (Get-PgCluster $b | ConvertTo-Csv | ConvertFrom-Csv).SynchronousStandbys -match '^pg0\d(, pg0\d)?$' }; Expected = $true }
        @{ Pipeline = { (Test-PgCluster StoreQuorum -Detailed | ConvertTo-Csv) -match 'System\.|Failed' }; Expected = '' }
        @{ Pipeline = { ((Get-PgCluster $a, $b | Out-String -Stream) -match '^Name').Count }; Expected = 1 }
        @{ Pipeline = { (Get-PgClusterNode -Cluster $a, $b -Role Standby).Count }; Expected = 3 }
        @{ Pipeline = { (Watch-PgPrimary -Cluster $a, $b -Timeout 4).Count }; Expected = 2 }
        @{ Pipeline = { Get-Completion 'Set-PgClusterSetting work_m' }; Expected = 'work_mem' }
    ) {
        "$(& $Pipeline)" | Should -Be "$Expected"
    }

    It 'changes and resets a setting, for a cluster and for piped nodes' {
        $null = Set-PgClusterSetting work_mem 8MB -Cluster $b
        @(Get-PgClusterNode pg02, pg03 -Cluster $b | Set-PgClusterSetting work_mem 16MB).Count | Should -Be 1
        (Get-PgClusterSetting work_mem -Cluster $b | Where-Object TypedValue -GT 10MB).Nodes | Should -Be pg02, pg03
        { Set-PgClusterSetting work_mem (2 * 4MB) -Cluster $b } | Should -Throw '*has no unit*'
        $null = Get-PgClusterSetting work_mem -Cluster $b | Reset-PgClusterSetting
        (Get-PgClusterSetting work_mem -Cluster $b).TypedValue | Should -Be 4MB
    }

    It 'of a setting changes the value of the cluster, unless it was selected by node' {
        $null = Get-PgClusterSetting work_mem | Set-PgClusterSetting work_mem 8MB
        $null = Get-PgClusterSetting work_mem -Node pg02 | Set-PgClusterSetting -Value 9MB
        (Get-PgClusterSetting work_mem).ForEach{ "$($_.Source) $($_.Value)" } | Should -Be 'Cluster 8MB', 'Node 9MB'
    }

    It 'copies settings and access rules to another cluster' {
        $null = 'Name,Value,Node', 'lock_timeout,7min,', 'lock_timeout,8min,pg02' | ConvertFrom-Csv | Set-PgClusterSetting
        $null = Get-PgClusterSetting lock_timeout, port, listen_addresses | Set-PgClusterSetting -Cluster $b -WarningVariable skipped
        (Get-PgClusterSetting lock_timeout -Cluster $b).ForEach{ "$($_.Nodes): $($_.Value)" } | Should -Be 'pg01 pg03: 7min', 'pg02: 8min'
        "$skipped" | Should -Match 'port is not copied'

        $null = Add-PgClusterAccess 'host app app 127.0.9.1/32 scram-sha-256', 'host all all 127.0.9.0/24 reject' -Position 1
        $null = Get-PgClusterAccess | Set-PgClusterAccess -Cluster $b
        (Get-PgClusterAccess -Cluster $b | Where-Object Position).Rule | Should -Be (Get-PgClusterAccess | Where-Object Position).Rule
        Get-PgClusterAccess | Add-PgClusterAccess -Cluster $b | Should -BeNullOrEmpty
    }

    It 'sets the options of nodes from CSV' {
        $null = 'Cluster,Name,Weight,NoLoadBalance,Tags', "$b,pg02,5,False,", "$b,pg03,,TRUE,`"dc=east, disk=ssd`"" | ConvertFrom-Csv |
            Set-PgClusterNode
        (Get-PgClusterNode pg02, pg03 -Cluster $b).ForEach{ "$($_.Weight) $($_.NoLoadBalance) $($_.Tags.Count)" } |
            Should -Be '5 False 0', '0 True 2'
    }

    It 'changes nothing if a row is <Row>' -ForEach @(
        'pg02,heavy', 'pg09,1', 'pg01,4' | ForEach-Object { @{ Cmdlet = 'Set-PgClusterNode'; Lines = 'Name,Weight', 'pg01,3'; Row = $_ } }
        'search_path,,', 'jit,on,', 'wrok_mem,1MB,pg02' |
            ForEach-Object { @{ Cmdlet = 'Set-PgClusterSetting'; Lines = 'Name,Value,Node', 'jit,off,'; Row = $_ } }
    ) {
        { $Lines + $Row | ConvertFrom-Csv | & $Cmdlet -Reason 'bad row' } | Should -Throw "*$($Row.Split(',')[0])*"
        Get-PgClusterHistory | Where-Object Why -EQ 'bad row' | Should -BeNullOrEmpty
    }

    It 'tells an asynchronous cluster from a synchronous one' {
        Test-PgDurability -Cluster $b -Quiet | Should -BeTrue
        @($b, $a | Test-PgDurability -Quiet) | Should -Be @($false)
        $null = Test-PgDurability -WarningVariable warnings
        "$warnings" | Should -Match 'commits can be lost'
        (Test-PgCluster Successor -Detailed).Status | Should -Be Warning
    }
}

Describe 'The runbook' -Tag Cluster {
    BeforeEach { Wait-Ready }

    It 'for a drill writes its report and fails back, and the one for changes sees both clusters' {
        $watch = Start-ThreadJob { & "$using:examples/Invoke-OnPrimaryChange.ps1" { "$($_.Cluster)/$($_.Primary)" } $using:a, $using:b }
        try {
            Wait-Until { $watch.Output.Count -eq 2 } 'the current primaries' 60
            $primary = (Get-PgCluster $b).Primary
            & "$examples/Invoke-FailoverDrill.ps1" $b "$TestDrive/drill.html" -MaxWriteGapSeconds 60 -Writers 1 | Get-Content -Raw |
                Should -Match drill
            Wait-Until { $watch.Output.Count -eq 4 } 'both failovers'
            $watch.Output[3] | Should -Be "$b/$primary"
        }
        finally { $watch | Remove-Job -Force }
    }

    It 'for patching runs a wave in parallel, and stops after a wave that fails' {
        $done = & "$examples/Invoke-PatchNight.ps1" "$a $b" { sh -c 'echo noise >&2' 2>&1; Stop-PgClusterNode $_ | Start-PgClusterNode }
        $done.Succeeded | Should -Be (@($true) * 5)
        $since = Get-Date
        { & "$examples/Invoke-PatchNight.ps1" $a, $b { sh -c 'exit 100' } } | Should -Throw '*remaining waves were skipped*100*'
        Get-PgClusterHistory -Cluster $b -Since $since -Kind suspend-node | Should -BeNullOrEmpty
        $null = Resume-PgClusterNode *
    }

    It 'for the health report runs as its systemd unit starts it, and fails for a broken file' {
        Copy-Item $examples "$TestDrive/runbooks" -Recurse
        $arguments =
            -split ((Get-Content "$examples/pgcluster-report.service") -like 'ExecStart=*' -replace '^\S+' -replace '%h', $TestDrive)[0]
        $null = Invoke-Pwsh @arguments -Cluster 'pipe*'
        $rows = Import-Csv "$TestDrive/pgcluster-reports/health.csv"
        $failed = $rows.Where{ $_.Status -eq 'Failed' }.ForEach{ "$($_.Cluster) $($_.Name): $($_.Evidence)" }
        $LASTEXITCODE | Should -Be 0 -Because "no check may fail: $failed"
        $rows.Cluster | Sort-Object -Unique | Should -Be $a, $b

        Set-Content "$TestDrive/pgcluster/pipe-broken.toml" '['
        $null = Invoke-Pwsh @arguments -Cluster 'pipe*'
        $LASTEXITCODE | Should -Be 1
        Get-Content -Raw "$TestDrive/pgcluster-reports/health.html" | Should -Match 'pipe-broken'
    }
}

# Objects that come back from CSV or JSON, with edits, and changes whose pipeline is stopped. PGCLUSTER_TEST_SEED selects other edits.

BeforeAll {
    . "$PSScriptRoot/../../Support/Common.ps1"
    . "$PSScriptRoot/../../Support/Incidents.ps1"
    $module = Import-Module (Get-PackedModule) -PassThru
    . "$PSScriptRoot/OutputTypes.ps1"
    $WarningPreference, $ConfirmPreference = 'SilentlyContinue', 'None'
    $playground = New-PgPlayground "edited$PID" -EtcdMembers 1 -Backup -TimeoutSec 300
    $null = $playground | Connect-PgCluster
    Wait-Until { Test-PgFailover } 'the cluster to be ready' 120

    # Rows that were saved before a change, so that each of them has a plan.
    $rules = 'host app app 127.0.9.0/24 md5', 'host app app 127.0.8.0/24 md5'
    $null = 'Name,Value,Node', 'temp_buffers,16MB,pg03', 'work_mem,16MB,' | ConvertFrom-Csv | Set-PgClusterSetting
    $null = Add-PgClusterAccess $rules
    $ofNode, $ofCluster = Get-PgClusterSetting temp_buffers, work_mem | Where-Object TypedValue -EQ 16MB
    $kept, $removed = $rules.ForEach{ Get-PgClusterAccess | Where-Object Rule -EQ $_ }
    $null = $ofNode, $ofCluster | Reset-PgClusterSetting
    $null = $removed | Remove-PgClusterAccess

    function Copy-Csv { $input | ConvertTo-Csv | ConvertFrom-Csv }

    function Copy-Json { $input | ConvertTo-Json -Depth 3 | ConvertFrom-Json }

    # Edits a column of the piped rows that match $Where.
    function Set-Cell([string] $Column, $Value, [scriptblock] $Where = { $true }) {
        process {
            if (& $Where) { $_.$Column = $Value }
            $_
        }
    }
}

AfterAll {
    Stop-Client
    if ($playground) { $playground | Remove-PgPlayground }
}

Describe 'Every output type that a change accepts' -Tag Cluster, Soak {
    BeforeAll {
        $seed = [int]($env:PGCLUSTER_TEST_SEED ?? 1)
        $random = [random]::new($seed)
        $cmdlets = Get-Command -Module PgCluster
        $changers = $cmdlets.Where{ $_.Parameters.ContainsKey('WhatIf') -and $_.Verb -ne 'Export' }
        $views = ([xml](Get-Content (Join-Path $module.ModuleBase 'PgCluster.Format.ps1xml'))).Configuration.ViewDefinitions.View

        # The columns that only describe an object. Every other column is input for the cmdlets with that object's noun.
        $describing = @{
            ClusterNode        = 'Role', 'State', 'LagBytes', 'Address', 'Version', 'Notes', 'Sync', 'TL'
            ClusterSummary     = 'Primary', 'Synchronous', 'Nodes', 'Running', 'Quorum', 'Notes', 'Failover'
            PoolerInfo         = 'State', 'PointsTo', 'PoolMode', 'Clients', 'ClientsWaiting'
            ClusterDaemon      = 'Machine', 'Pid', 'State', 'Version', 'Connections', 'Detail'
            ServerActivity     = 'User', 'State', 'XactSec', 'Locks', 'Client', 'Query'
            ClusterBackup      = 'Type', 'Finished', 'Until', 'PG', 'MiB', 'StoredMiB'
            ScheduledOperation = 'At', 'IsStarted', 'Description'
            PlaygroundInfo     = 'Running', 'Servers', 'ClientUri', 'ConfigFile'

            # A single rule has no order to change. A setting whose Source is edited to Node still applies to the same nodes.
            ClusterAccessRule  = 'Position'
            ClusterSetting     = 'Source'
        }

        # For each value of a cell, another valid value to edit it to.
        $edits = @{
            pg01 = 'pg03'; pg02 = 'pg03'; pg03 = 'pg02'; 'pg01, pg02, pg03' = 'pg02'; 'supervise-pg02' = 'supervise-pg03'; '16MB' = '24MB'
            temp_buffers = 'logical_decoding_work_mem'; work_mem = 'maintenance_work_mem'; host = 'hostnossl'; md5 = 'scram-sha-256'
            '127.0.9.0/24' = '127.0.9.7/32'; '127.0.8.0/24' = '127.0.8.7/32'; '' = '32MB'
        }

        function Get-Shuffled($Items) { @($Items | Sort-Object { $random.Next() }) }

        # The columns that the view of a type displays, or all its properties if it has no view.
        function Get-Column([type] $Type) {
            $view = @($views.Where{ $_.ViewSelectedBy.TypeName -eq $Type.FullName -and -not $_.CustomControl })[0]
            $labels = $view.TableControl ? './/TableColumnHeader/Label' : './/ListItem/Label'
            $shown = $view ? $view.SelectNodes($labels) : $null
            @($shown ? $shown.InnerText : $Type.GetProperties().Name)
        }

        # The parameters that take a part of the input, and not only its cluster.
        function Get-PipedParameter($Cmdlet) {
            $Cmdlet.Parameters.Values.Where{ $_.Name -notin 'Cluster', 'Connection', 'ConfigFile' -and
                ($_.Attributes.ValueFromPipeline + $_.Attributes.ValueFromPipelineByPropertyName) -contains $true }
        }

        # What -WhatIf prints and returns, without the figures in parentheses that change by the second.
        function Get-Plan($Cmdlet, $Row) {
            $arguments = @{ WhatIf = $true; WarningVariable = 'warnings' }
            $values = @{ ScriptBlock = {}; IDictionary = @{ work_mem = '8MB' }; TimeSpan = 60; Int32 = 18 }
            $set = ($Cmdlet.ParameterSets | Sort-Object { -not $_.IsDefault })[0]
            foreach ($parameter in $set.Parameters.Where{ $_.IsMandatory -and -not ($_.ValueFromPipeline -or $_.ValueFromPipelineByPropertyName) }) {
                if (-not $Cmdlet.Parameters.ContainsKey('InputObject')) { $arguments[$parameter.Name] =
                    $values[$parameter.ParameterType.Name] ?? '127.0.0.1' }
            }

            $null = Start-Transcript "$TestDrive/plan.txt" -UseMinimalHeader
            try { $output = $Row | & $Cmdlet @arguments }
            catch { return @{ IsRefused = $true; IsDefect = $_.FullyQualifiedErrorId -like 'Internal,*'; Lines = @("$_") } }
            finally { $null = Stop-Transcript }
            $changes = @($output).Where{ $_ -is [PgCluster.SettingChange] }.ForEach{ "$($_.Node) $($_.Name) $($_.NewValue -replace '^$', "-$($_.OldValue)")" }
            $printed = @(Get-Content "$TestDrive/plan.txt") -like 'What if:*' -replace '\([^)]*\)|\d+ (steps|clients)'
            @{ Lines = @($changes.Count ? $changes : $printed); Warnings = "$warnings" }
        }

        function Test-Same($One, $Other) { "$($One.Lines | Sort-Object)" -ceq "$($Other.Lines | Sort-Object)" }

        # True if the plans differ in the edit, and in nothing else.
        function Test-OnlyEdit($Before, $After, [string] $Old, [string] $New) {
            $added, $dropped = $After.Lines.Where{ $_ -cnotin $Before.Lines }, $Before.Lines.Where{ $_ -cnotin $After.Lines }
            $isAbout = { param($Line) ($Old.Split(', ') + $New).Where{ $_ -and $Line.Contains($_) }.Count -gt 0 }
            $added.Where{ $_.Contains($New) }.Count -gt 0 -and @($added; $dropped).Where{ -not (& $isAbout $_) }.Count -eq 0
        }

        function Get-Edit($Value) {
            if ($Value -is [enum]) { return [enum]::GetValues($Value.GetType()).Where{ $_ -ne $Value }[-1] }
            if ($Value -is [bool]) { return -not $Value }
            if ($Value -is [int] -or $Value -is [long] -or $Value -is [double]) { return $Value + 1 }
            $edits[$Value -join ', '] ?? 'edited'
        }

        # Pipes copies of a sample into a cmdlet, with one column edited at a time, and returns a line for each fault. With -IsOwn,
        # $describing says which columns are input. Otherwise a column is input if the same edit of the object itself changes the plan.
        function Test-Edit($Sample, $Cmdlet, [string[]] $Columns, [switch] $IsOwn) {
            $type, $shown = $Sample.GetType(), (Get-Column $Sample.GetType())
            $direct = Get-Plan $Cmdlet $Sample
            $forms = [ordered]@{ CSV = { $Sample | Copy-Csv }; JSON = { $Sample | Copy-Json } }
            if ($IsOwn) { $forms['displayed columns'] = { $Sample | Select-Object $shown | Copy-Csv } }
            foreach ($form in $forms.Keys) {
                $subject = "$($type.Name) as $form | $Cmdlet"
                $before = Get-Plan $Cmdlet (& $forms[$form])

                # Without an edit, the copy must have the plan of the object itself, unless one of them is refused.
                $isFaithful = $before.IsRefused -or $direct.IsRefused -or (Test-Same $before $direct)
                if ($before.IsDefect -or -not $isFaithful) {
                    "${subject}: $($before.Lines) instead of $($direct.Lines)"
                }

                foreach ($column in $before.IsRefused ? @() : $Columns) {
                    $row, $old, $new = (& $forms[$form]), ($Sample.$column -join ', '), (Get-Edit $Sample.$column)

                    # CSV has only text, and JSON has the number of an enumeration.
                    $row.$column = $form -ne 'JSON' ? "$new" : ($new -is [enum] ? [long]$new : $new)
                    $after = Get-Plan $Cmdlet $row
                    $isSame, $isEdit = (Test-Same $before $after), (Test-OnlyEdit $before $after $old "$new")
                    $isInput = $IsOwn ? $column -notin $describing[$type.Name] : (Test-Input $Sample $Cmdlet $direct $column $new)
                    $isWarned = $after.Warnings -match "\b$column\b|'$new'"

                    # A cmdlet may ignore an edit only with a warning, or if the column is not its input.
                    $outcome = if ($after.IsDefect) { 'wrong' }
                    elseif ($after.IsRefused) { 'refused' }
                    elseif ($isEdit) { 'applied' }
                    elseif ($isSame -and ($isWarned -or -not $isInput)) { 'unchanged' }
                    else { 'wrong' }
                    $counts[$outcome]++
                    if ($outcome -eq 'wrong') { "$subject with $column = ${new}: $($after.Lines) after $($before.Lines)" }
                }
            }
        }

        # True if the same edit of the object itself changes the plan.
        function Test-Input($Sample, $Cmdlet, $Direct, [string] $Column, $Value) {
            $copy = $Sample.PSObject.Copy()
            $property = $Sample.GetType().GetProperty($Column)
            if (-not $property.CanWrite -or $property.PropertyType -ne [string]) { return $false }
            $original = $property.GetValue($copy)
            $property.SetValue($copy, "$Value")
            try { -not (Test-Same $Direct (Get-Plan $Cmdlet $copy)) } finally { $property.SetValue($copy, $original) }
        }

        $null = Backup-PgCluster -Type Full
        $null = Backup-PgCluster -Type Full
        $scheduled = Restart-PgClusterNode pg02 -At (Get-Date).AddDays(1)
        $null = Start-Client "BEGIN; SELECT 'edited';"
        Wait-Until { Get-PgActivity | Where-Object Query -Like '*edited*' } 'the session'
        $real = @(
            $ofNode, $ofCluster, $kept, $removed, $scheduled, (Get-PgCluster), (Get-PgClusterNode pg02), (Get-PgPooler pg02),
                (Get-PgBackup)[0]
            Get-PgDaemon supervise-pg02
            Get-PgActivity | Where-Object Query -Like '*edited*'
            Get-PgPlayground $playground.Name)

        # A type belongs to the cmdlets that have the noun of its Get cmdlet.
        function Get-OwnCmdlet([type] $Type) {
            $nouns = $cmdlets.Where{ $_.Verb -eq 'Get' -and $_.OutputType[0].Type -eq $Type }.Noun
            $changers.Where{ $_.Noun -in $nouns -and ((Get-PipedParameter $_) -or $_.Name -eq 'Suspend-PgCluster') }
        }
    }

    BeforeEach { $counts = @{} }

    AfterAll {
        Stop-Client
        $scheduled | Remove-PgScheduledOperation
    }

    It 'has a real sample if it has cmdlets of its own' {
        # A database move needs two databases, which its displayed columns do not name.
        (Get-OutputType).Where{ (Get-OwnCmdlet $_) -and $_ -notin $real.ForEach{ $_.GetType() } }.Name | Should -Be SwitchoverStatus
    }

    It 'gives its own cmdlets the edit of each displayed column and no other, or is refused' {
        $faults = foreach ($sample in $real) {
            $own, $columns = (Get-Shuffled (Get-OwnCmdlet $sample.GetType())), (Get-Column $sample.GetType())
            foreach ($cmdlet in $own) {
                # A cmdlet that only selects gets the column that names the object, and one other.
                $readsValues = $cmdlet.Verb -eq 'Set' -or $cmdlet -eq $own[0]
                Test-Edit $sample $cmdlet ($readsValues ? $columns : $columns[0, $random.Next($columns.Count)]) -IsOwn
            }
        }

        $faults -join "`n" | Should -BeNullOrEmpty -Because "seed $seed"
        $counts.applied | Should -BeGreaterThan 20
        $counts.refused | Should -BeGreaterThan 20
    }

    It 'gives another cmdlet the edit of one displayed column and no other, or is refused' {
        $uri = $playground.Servers[0].Uri
        $texts = @{ Cluster = $playground.Name; ConfigFile = $playground.ConfigFile; SourceUri = $uri; TargetUri = "$uri-other" }
        $takers = $changers.Where{ Get-PipedParameter $_ }
        $faults = foreach ($type in Get-OutputType) {
            $sample = @($real.Where{ $_ -is $type })[0] ?? (New-OutputSample $type $texts)
            $taker = (Get-Shuffled $takers).Where({ -not (Get-Plan $_ $sample).IsRefused }, 'First')
            if ($taker) { Test-Edit $sample $taker[0] (Get-Shuffled (Get-Column $type))[0] }
        }

        $faults -join "`n" | Should -BeNullOrEmpty -Because "seed $seed"
        ($counts.Values | Measure-Object -Sum).Sum | Should -BeGreaterThan 30
    }
}

Describe 'An exported setting' -Tag Cluster {
    It 'of one node changes only that node after JSON' {
        ($ofNode | Copy-Json | Set-PgClusterSetting -WhatIf).Node | Should -Be pg03
    }

    It 'is refused with <Column> = <Value>' -ForEach @(
        @{ Column = 'Source'; Value = 'Nodes'; Cause = 'expected one of' }, @{ Column = 'Source'; Value = 9; Cause = 'expected one of' }
        @{ Column = 'Nodes'; Value = ''; Cause = 'no Nodes' }, @{ Column = 'Source'; Value = 'Cluster'; Cause = 'lack pg01, pg02' }
    ) {
        { $ofNode | Copy-Csv | Set-Cell $Column $Value | Set-PgClusterSetting -WhatIf } | Should -Throw "*$Cause*"
    }

    It 'of a node is not reset for the cluster' {
        { $ofNode | Select-Object Name, Source | Copy-Csv | Reset-PgClusterSetting -WhatIf } | Should -Throw '*no Nodes*'
    }
}

Describe 'An exported node' -Tag Cluster {
    It 'is refused as an argument if only one of Name and Node was edited' {
        { Restart-PgClusterNode (Get-PgClusterNode pg02 | Copy-Csv | Set-Cell Name pg03) -WhatIf } | Should -Throw '*contradicts itself*'
    }

    It 'gets an edited option from <_>, and a warning for a column that is none' -ForEach 'Copy-Csv', 'Copy-Json' {
        $rows = Get-PgClusterNode | & $_ | Set-Cell Weight 7 { $_.Name -eq 'pg02' } | Set-Cell Port 1 { $_.Name -eq 'pg03' }
        $steps = $rows | Set-PgClusterNode -WhatIf -WarningVariable warnings
        "$($steps[0].Node) $($steps[0].Description)" | Should -Match '^pg02 weight\D+(0\D+)?7\D*$'
        @($warnings -match 'ignored') | Should -BeLike "The Port '1' of pg03*"
    }
}

Describe 'Exported access rules' -Tag Cluster {
    BeforeAll {
        $all = Get-PgClusterAccess
        $columns = 'Type', 'Database', 'User', 'Address', 'Method'
    }

    It 'change only the edited rule with the columns <_>' -ForEach 'Type,Database,User,Address,Method',
        'Position,Type,Database,User,Address,Method' {
        $rows = $all | Select-Object $_.Split(',') | Copy-Csv
        $rows | Set-PgClusterAccess -WhatIf | Should -BeNullOrEmpty
        $plan = $rows | Set-Cell Address 127.0.9.7/32 { $_.Address -eq $kept.Address } | Set-PgClusterAccess -WhatIf |
            Where-Object Node -EQ pg02
        $plan.ForEach{ "$($_.OldValue)>$($_.NewValue)" } | Sort-Object | Should -Be '>host app app 127.0.9.7/32 md5', "$($kept.Rule)>"
    }

    It 'are refused for <Cause>' -ForEach @(
        @{ Cause = 'remove the column Rule'; Rows = { $all | Copy-Csv | Set-Cell Method scram-sha-256 { $_.Address -eq $kept.Address } } }
        @{ Cause = '-Delimiter'; Rows = { $all | ConvertTo-Csv -Delimiter ';' -UseQuotes AsNeeded | ConvertFrom-Csv } }
        @{ Cause = 'number the rows'; Rows = { $all | Copy-Csv | Set-Cell Position 99 { $_.Position -eq 1 } } }
        @{ Cause = 'no Method'; Rows = { $all | Select-Object $columns | Copy-Csv | Set-Cell Method '' { $_.Address -eq $kept.Address } } }
        @{ Cause = 'unknown column'; Rows = { $all | Select-Object ($columns + 'Options') | Copy-Csv } }
        @{ Cause = 'not a generated rule'; Rows = { $all | Select-Object -ExcludeProperty Rule | Copy-Csv | Set-Cell User other { -not $_.Position } } }
        @{ Cause = 'has no Rule'; Rows = { $all | Select-Object Cluster, Rule | Copy-Csv | Set-Cell Rule '' { $_.Rule -eq $kept.Rule } } }
    ) {
        { & $Rows | Set-PgClusterAccess -WhatIf -ErrorAction Continue } | Should -Throw "*$Cause*"
    }

    It 'are refused as an argument after an edit of the object' {
        { Add-PgClusterAccess (Get-PgClusterAccess | Where-Object Position | Set-Cell Method reject) -WhatIf } | Should -Throw '*differs from the columns*'
    }
}

Describe 'A Test cmdlet with several clusters' -Tag Cluster {
    BeforeAll {
        $option = @{ 'etcd.timeout' = '200ms'; 'etcd.dial_timeout' = '200ms' }
        $down = New-PgClusterConfig down -Node pg01=127.0.0.1:2 -EtcdEndpoint http://127.0.0.1:1 -AgentPort 4 -HttpPort 5 -Option $option `
            -Path "$TestDrive/down.toml" |
            Connect-PgCluster
        $up = (Select-PgCluster $playground.Name).Cluster
    }

    AfterAll { $down | Disconnect-PgCluster }

    It 'returns one Boolean for a list, and names the failed cluster' {
        @(Test-PgCluster StoreQuorum -Cluster $up) | Should -Be @($true)
        @(Test-PgCluster StoreQuorum -Cluster $up, down -WarningVariable warnings) | Should -Be @($false)
        "$warnings" | Should -Match '^Cluster down'
        @(Test-PgFailover -Cluster $up, down -ErrorAction Ignore) | Should -Be @($false)
    }

    It 'returns a Boolean for each piped cluster, and names the failed one' {
        'down', $up | Test-PgCluster StoreQuorum -WarningVariable warnings | Should -Be $false, $true
        "$warnings" | Should -Match '^Cluster down'
    }
}

Describe 'A change with Select-Object -First 1' -Tag Cluster {
    It 'maintains one node completely, and names the others' {
        Wait-Until { Test-PgFailover } 'the cluster to be ready' 120
        $done = Invoke-PgMaintenance pg02, pg03 {} -DrainTimeout 1 -WarningVariable warnings | Select-Object -First 1
        "$warnings" | Should -Match "Skipped.*Maintain $('pg02', 'pg03' -ne $done.Name) "
        (Get-PgCluster).SuspendedNodes | Should -BeNullOrEmpty
    }

    It 'names the node that it has not changed' {
        $null = Set-PgClusterNode pg02, pg03 -Weight 3 -WarningVariable warnings | Select-Object -First 1
        (Get-PgClusterNode pg02, pg03).Weight | Should -Be 3, 0
        "$warnings" | Should -Match 'Skipped.*pg03'
    }
}

BeforeDiscovery {
    . "$PSScriptRoot/../../Support/Common.ps1"
    $manifest = Import-PowerShellDataFile -Path (Get-PackedModule)
    $names = $manifest.CmdletsToExport

    # The parameters of each cmdlet, pinned: one that goes or changes its name breaks scripts.
    $pinned = @{
        'Add-PgClusterAccess'   = 'ConfigFile', 'Confirm', 'Connection', 'InputObject', 'Position', 'Reason', 'Rule', 'UserMap', 'WhatIf',
            'Address', 'Database', 'Method', 'User'
        'Add-PgClusterNode'     = 'Agent', 'ConfigFile', 'Confirm', 'Connection', 'DataDirectory', 'ExcludeNode', 'FailureDomain',
            'HostName', 'Http', 'Install', 'LogFile', 'Name', 'NoFailover',
            'NoWait', 'Package', 'PoolerOnly', 'Port', 'Reason', 'Replace', 'Site', 'TimeoutSec', 'Weight', 'WhatIf', 'Witness'
        'Backup-PgCluster'      = 'ConfigFile', 'Confirm', 'Connection', 'TakeOver', 'Type', 'WhatIf'
        'Compare-PgClusterSetting' = 'ConfigFile', 'Connection', 'Path'
        'Compare-PgDatabase'    = 'ExcludeTable', 'Limit', 'NoOwner', 'Schema', 'SourceUri', 'TargetUri', 'Verify'
        'Complete-PgClusterRestore' = 'ConfigFile', 'Confirm', 'Connection', 'SideServer', 'WhatIf'
        'Complete-PgSwitchover' = 'Confirm', 'Limit', 'SourceUri', 'TargetUri', 'WhatIf'
        'Connect-PgCluster'     = 'ConfigFile', 'Credential', 'Option', 'Patroni', 'TlsCaFile', 'TlsCertFile', 'TlsKeyFile'
        'Disconnect-PgCluster'  = , 'Connection'
        'Export-PgClusterReport' = 'ConfigFile', 'Confirm', 'Connection', 'Force', 'InputObject', 'Month', 'Path', 'WhatIf'
        'Export-PgClusterSetting' = 'ConfigFile', 'Confirm', 'Connection', 'Force', 'Path', 'Revision', 'WhatIf'
        'Get-PgBackup'          = 'ConfigFile', 'Connection', 'Last', 'Range'
        'Get-PgCluster'         = 'ConfigFile', 'Connection', 'Name', 'ThrottleLimit'
        'Get-PgClusterAccess'   = 'ConfigFile', 'Connection', 'UserMap'
        'Get-PgClusterHistory'  = 'ConfigFile', 'Connection', 'ExcludeRoutine', 'First', 'Id', 'Last', 'Kind', 'Since'
        'Get-PgClusterLog'      = 'ConfigFile', 'Connection', 'Duration', 'Name', 'Operation', 'Since', 'Source'
        'Get-PgClusterNode'     = 'ConfigFile', 'Connection', 'Name', 'Role'
        'Get-PgClusterSession'  = , 'Name'
        'Get-PgClusterSetting'  = 'ConfigFile', 'Connection', 'Setting', 'Node'
        'Get-PgConnectionString' =
            'CaFile', 'ConfigFile', 'Connection', 'Database', 'Direct', 'Driver', 'Pooler', 'ReadOnly', 'Site', 'User'
        'Get-PgLostWrite'       = 'ConfigFile', 'Connection', 'Id', 'Node'
        'Get-PgNodeHealth'      = 'ConfigFile', 'Connection', 'Name'
        'Get-PgDaemon'          = 'ConfigFile', 'Connection', 'Name'
        'Get-PgPlayground'      = , 'Name'
        'Get-PgPooler'          = 'ConfigFile', 'Connection', 'Name'
        'Get-PgQuorum'          = 'ConfigFile', 'Connection'
        'Get-PgRolePlan'        = 'Handover', 'InputObject', 'MaxSteps', 'Mode', 'Path', 'StandBys', 'Voters'
        'Get-PgScheduledOperation' = 'ConfigFile', 'Connection'
        'Get-PgSwitchover'      = 'Limit', 'SourceUri', 'TargetUri'
        'Get-PgSwitchoverLog'   = 'After', 'Last', 'Limit', 'SourceUri', 'TargetUri'
        'Get-PgSyncedNode'      = 'ConfigFile', 'Connection', 'ForcePrimary', 'MaxLagBytes', 'MaxLagSec', 'PastLsn'
        'Import-PgClusterSetting' = 'ConfigFile', 'Confirm', 'Connection', 'Merge', 'NoRestart', 'Path', 'Reason', 'WhatIf'
        'Initialize-PgCluster'  = 'Check', 'ConfigFile', 'Confirm', 'Connection', 'Encoding', 'FromPatroni', 'Locale', 'New', 'Primary',
            'Reason', 'Replace', 'TimeoutSec', 'WhatIf'
        'Invoke-PgElection'     = 'ConfigFile', 'Confirm', 'Connection', 'Reason', 'WhatIf'
        'Invoke-PgFailover'     =
            'AllowDataLoss', 'At', 'BlockerPolicy', 'ConfigFile', 'Confirm', 'Connection', 'Force', 'Reason', 'Site', 'Target', 'WhatIf'
        'Invoke-PgHandover'     = 'ConfigFile', 'Confirm', 'Connection', 'Force', 'Name', 'Reason', 'Timeout', 'WhatIf'
        'Invoke-PgMaintenance'  = 'ConfigFile', 'Confirm', 'Connection', 'DrainTimeout', 'Force', 'Name', 'Reason', 'ScriptBlock',
            'Timeout', 'WaitForRestart', 'WhatIf', 'Writers'
        'Invoke-PgRoleAdjustment' = 'ConfigFile', 'Confirm', 'Connection', 'MaxSteps', 'Reason', 'WhatIf'
        'Measure-PgWriteGap'    = 'ConfigFile', 'Connection', 'PassThru', 'PauseBetweenCommits', 'ScriptBlock', 'Uri', 'Writers'
        'New-PgCluster'         = 'Adopt', 'AllowFrom', 'BackupOption', 'BackupRepository', 'Confirm', 'Database', 'FromBackup', 'FromFile',
            'Name', 'Node', 'Package', 'PassphraseFile', 'Path', 'PostgresVersion', 'Reason', 'Undo', 'VirtualAddress', 'WhatIf', 'Witness'
        'New-PgClusterConfig'   =
            'AgentPort', 'Confirm', 'EtcdEndpoint', 'Force', 'HttpPort', 'Name', 'Node', 'Option', 'Path', 'Pooler', 'WhatIf'
        'New-PgClusterCertificate' = 'ConfigFile', 'Confirm', 'Days', 'Force', 'Name', 'Path', 'Reader', 'WhatIf'
        'New-PgPlayground'      = 'Asynchronous', 'Backup', 'Confirm', 'EtcdMembers', 'Manager', 'Name', 'Nodes', 'Setting', 'Site',
            'TimeoutSec', 'Tls', 'WhatIf'
        'New-PgSwitchover'      = 'Accept', 'Confirm', 'CopyRoles', 'CopySchema', 'Engine', 'ExcludeTable', 'Jobs', 'Limit', 'MaxLag',
            'NoOwner', 'NoWayBack', 'Schema', 'SourceUri',
            'SourceUriForTarget', 'Stop', 'TargetUri', 'TargetUriForSource', 'TruncateTarget', 'Verify', 'WhatIf'
        'Remove-PgBackup'       = 'ConfigFile', 'Confirm', 'Connection', 'Label', 'WhatIf'
        'Remove-PgClusterAccess' = 'ConfigFile', 'Confirm', 'Connection', 'InputObject', 'Reason', 'Rule', 'UserMap', 'WhatIf'
        'Remove-PgClusterNode'  =
            'ConfigFile', 'Confirm', 'Connection', 'ExcludeNode', 'Name', 'Package', 'Reason', 'StopServer', 'Uninstall', 'WhatIf'
        'Remove-PgCluster'      = 'ConfigFile', 'Confirm', 'Connection', 'ExcludeNode', 'Package', 'Reason', 'RemoveData', 'WhatIf'
        'Repair-PgCluster'      = 'ConfigFile', 'Confirm', 'Connection', 'LostNode', 'Package', 'Reason', 'WhatIf'
        'Update-PgCluster'      =
            'ConfigFile', 'Confirm', 'Connection', 'ExcludeNode', 'FromFile', 'FromHost', 'NewCredentials', 'Package', 'Path', 'Reason',
            'WhatIf'
        'Export-PgClusterCredential' =
            'Address', 'ConfigFile', 'Confirm', 'Connection', 'ExcludeNode', 'Name', 'Package', 'Path', 'Reason', 'Role', 'WhatIf'
        'Remove-PgPlayground'   = 'Confirm', 'Name', 'WhatIf'
        'Remove-PgScheduledOperation' = 'ConfigFile', 'Confirm', 'Connection', 'Id', 'WhatIf'
        'Repair-PgClusterNode'  = 'ConfigFile', 'Confirm', 'Connection', 'KeepCopy', 'Method', 'Name', 'Reason', 'WhatIf'
        'Reset-PgClusterSetting' = 'ConfigFile', 'Confirm', 'Connection', 'Node', 'NoRestart', 'Reason', 'Setting', 'WhatIf', 'InputObject'
        'Reset-PgSwitchover'    = 'Confirm', 'Limit', 'SourceUri', 'TargetUri', 'WhatIf'
        'Restart-PgClusterNode' = 'At', 'ConfigFile', 'Confirm', 'Connection', 'Name', 'PendingRestart', 'Reason', 'WhatIf'
        'Restart-PgPooler'      = 'ConfigFile', 'Confirm', 'Connection', 'Force', 'Name', 'WhatIf'
        'Restore-PgCluster'     = 'ConfigFile', 'Confirm', 'Connection', 'Force', 'InPlace', 'Label', 'Node', 'Reason', 'RestorePoint',
            'SideServer', 'Timeline', 'To', 'Undo', 'WhatIf'
        'Resume-PgCluster'      = 'ConfigFile', 'Confirm', 'Connection', 'Force', 'WhatIf'
        'Resume-PgClusterNode'  = 'ConfigFile', 'Confirm', 'Connection', 'Name', 'WhatIf'
        'Resume-PgPooler'       = 'ConfigFile', 'Confirm', 'Connection', 'LeaseId', 'Name', 'PassThru', 'TimeoutSec', 'WhatIf'
        'Select-PgCluster'      = , 'Connection'
        'Set-PgClusterAccess'   = 'ConfigFile', 'Confirm', 'Connection', 'InputObject', 'Reason', 'Rule', 'WhatIf'
        'Set-PgClusterNode'     = 'CloneFrom', 'ConfigFile', 'Confirm', 'Connection', 'FailureDomain', 'Name', 'NoFailover',
            'NoLoadBalance', 'NoSync', 'Reason',
            'ReplicateFrom', 'Site', 'SyncPriority', 'Tag', 'Weight', 'WhatIf'
        'Set-PgClusterSetting'  =
            'ConfigFile', 'Confirm', 'Connection', 'Node', 'NoRestart', 'Reason', 'Setting', 'WhatIf', 'Name', 'Value', 'InputObject'
        'Show-PgCluster'        = 'ConfigFile', 'Connection', 'Interval', 'Once'
        'Start-PgSwitchover'    =
            'ConfigFile', 'Confirm', 'Connection', 'Limit', 'Reason', 'Rollback', 'SourceUri', 'TargetUri', 'Wait', 'WhatIf'
        'Stop-PgClusterJob'     = 'ConfigFile', 'Confirm', 'Connection', 'Id', 'Name', 'WhatIf'
        'Stop-PgDaemon'         = 'ConfigFile', 'Confirm', 'Connection', 'Drain', 'DrainTimeoutSec', 'Name', 'TimeoutSec', 'WhatIf'
        'Stop-PgSwitchover'     = 'Confirm', 'Limit', 'Reason', 'SourceUri', 'TargetUri', 'WhatIf'
        'Suspend-PgCluster'     = 'ConfigFile', 'Confirm', 'Connection', 'Duration', 'Force', 'Reason', 'WhatIf'
        'Suspend-PgClusterNode' = 'ConfigFile', 'Confirm', 'Connection', 'Drain', 'DrainTimeout', 'For', 'Force', 'Name', 'Reason', 'WhatIf'
        'Suspend-PgPooler'      = 'ConfigFile', 'Confirm', 'Connection', 'ExpirySec', 'Name', 'PassThru', 'TimeoutSec', 'WhatIf'
        'Test-PgBackup'         = 'ConfigFile', 'Connection', 'Label', 'Node', 'PesterPath', 'ScriptBlock'
        'Test-PgCluster'        = 'ConfigFile', 'Connection', 'Detailed', 'Check', 'ExcludeCheck'
        'Test-PgDaemonUpgrade'  = 'ConfigFile', 'Connection', 'Name'
        'Test-PgDurability'     = 'ConfigFile', 'Connection', 'Survive'
        'Test-PgNotification'   = 'ConfigFile', 'Connection', 'Detailed', 'Name', 'Node'
        'Test-PgFailover'       = 'AllowDataLoss', 'BlockerPolicy', 'ConfigFile', 'Connection', 'Detailed', 'Force', 'Site', 'Target'
        'Test-PgSwitchover'     = 'Accept', 'CopyRoles', 'CopySchema', 'Detailed', 'Engine', 'ExcludeTable', 'Jobs', 'Limit', 'MaxLag',
            'NoOwner', 'NoWayBack', 'Rollback', 'Schema',
            'SourceUri', 'SourceUriForTarget', 'Stop', 'TargetUri', 'TargetUriForSource', 'TruncateTarget', 'Verify'
        'Unregister-PgCluster'  = 'ConfigFile', 'Confirm', 'Connection', 'Reason', 'WhatIf'
        'Update-PgClusterVersion' = 'AllowDataLoss', 'ConfigFile', 'Confirm', 'Connection', 'ExcludeNode', 'Package', 'PesterPath',
            'Reason', 'RehearseOnly', 'Rollback',
            'ScriptBlock', 'SkipInstall', 'SkipRehearsal', 'To', 'WhatIf', 'WithData'
        'Complete-PgClusterUpgrade' = 'ConfigFile', 'Confirm', 'Connection', 'Reason', 'WhatIf'
        'Update-PgDaemon'       = 'ConfigFile', 'Confirm', 'Connection', 'DrainTimeoutSec', 'Name', 'Reason', 'WhatIf'
        'Wait-PgClusterNode'    = 'ConfigFile', 'Connection', 'For', 'Name', 'Timeout'
        'Wait-PgOperation'      = 'ConfigFile', 'Connection', 'Id'
        'Get-PgActivity'        = 'ConfigFile', 'Connection', 'Name'
        'Stop-PgActivity'       = 'Cancel', 'ConfigFile', 'Confirm', 'Connection', 'Force', 'Id', 'Reason', 'WhatIf'
        'Invoke-PgQuery'        =
            'ConfigFile', 'Confirm', 'Connection', 'Credential', 'Database', 'File', 'Node', 'Parameter', 'Query', 'Timeout', 'WhatIf'
        'Start-PgClusterNode'   = 'ConfigFile', 'Confirm', 'Connection', 'Name', 'Reason', 'Timeout', 'WhatIf'
        'Stop-PgClusterNode'    = 'ConfigFile', 'Confirm', 'Connection', 'DrainTimeout', 'Force', 'Name', 'Reason', 'WhatIf'
        'Watch-PgCluster'       = 'ConfigFile', 'Connection', 'Timeout'
        'Watch-PgPrimary'       = 'ConfigFile', 'Connection', 'Timeout'
    }
    $cases = $names | ForEach-Object { @{ Name = $_; Pinned = $pinned[$_] } }
}

BeforeAll {
    . "$PSScriptRoot/../../Support/Common.ps1"
    $path = Get-PackedModule
    $module = Import-Module $path -PassThru
    $cmdlets = Get-Command -Module PgCluster
}

Describe 'The module' -Tag Quick {
    It 'has a manifest that is valid' {
        $tested = Test-ModuleManifest -Path $path
        $tested.Name | Should -Be 'PgCluster'
        $tested.PowerShellVersion | Should -Be '7.6'
        $tested.CompatiblePSEditions | Should -Be 'Core'
        $tested.Tags | Should -Contain 'PSEdition_Core'
        $tested.Tags | Should -Contain 'Linux'
    }

    It 'exports exactly the cmdlets it lists, and nothing else' {
        $manifest = Import-PowerShellDataFile -Path $path
        @($cmdlets.Name | Sort-Object) | Should -Be @($manifest.CmdletsToExport | Sort-Object)
        $module.ExportedFunctions.Count | Should -Be 0
        $module.ExportedVariables.Count | Should -Be 0
        $module.ExportedAliases.Count | Should -Be 0
        foreach ($list in 'FunctionsToExport', 'VariablesToExport', 'AliasesToExport') {
            , $manifest[$list] | Should -BeOfType array
        }
    }

    It 'uses approved verbs and one prefix' {
        $approved = (Get-Verb).Verb
        foreach ($cmdlet in $cmdlets) {
            $approved | Should -Contain $cmdlet.Verb
            $cmdlet.Noun | Should -Match '^Pg[A-Z]'
        }
    }

    It 'ships what it needs: <_>' -ForEach 'PgCluster.psm1', 'PgCluster.Format.ps1xml', 'PgCluster.Types.ps1xml',
        'bin/PgCluster.Cmdlets.dll',
        'bin/PgCluster.Model.dll', 'bin/deps/PgCluster.Client.dll', 'bin/deps/Npgsql.dll', 'en-US/PgCluster.Cmdlets.dll-Help.xml',
        'en-US/about_PgCluster.help.txt', 'en-US/about_PgCluster_Failover.help.txt', 'en-US/about_PgCluster_Automation.help.txt' {
        Join-Path $module.ModuleBase $_ | Should -Exist
    }

    It 'has every help topic that a message names' {
        $topics = (Get-ChildItem "$Repository/src" -Recurse -Filter *.cs | Select-String 'about_Pg\w+').Matches.Value | Sort-Object -Unique
        $topics.Count | Should -BeGreaterThan 4
        foreach ($topic in $topics) { (Get-Help $topic -Category HelpFile).Name | Should -Be $topic }
    }

    It 'keeps everything but cmdlets and model out of the shared directory' {
        (Get-ChildItem -Path (Join-Path $module.ModuleBase 'bin') -Filter *.dll).Name | Sort-Object |
            Should -Be 'PgCluster.Cmdlets.dll', 'PgCluster.Model.dll'
        (Get-ChildItem -Path (Join-Path $module.ModuleBase 'bin/deps') -Filter System.Management.Automation.dll) | Should -BeNullOrEmpty
    }

    It 'brings the agent along' {
        Join-Path $module.ModuleBase 'bin/agent' | Should -Exist
        @(Get-ChildItem -Path (Join-Path $module.ModuleBase 'bin/agent') -Filter 'pgcluster*').Count | Should -BeGreaterThan 0
    }

    It 'has nothing for one kind of machine but the agent' {
        $bin = Join-Path $module.ModuleBase 'bin'
        $images = Get-ChildItem -Path $bin, (Join-Path $bin 'deps') -Filter *.dll
        $images.Count | Should -BeGreaterThan 2
        foreach ($image in $images) {
            $stream = [IO.File]::OpenRead($image)
            $reader = [Reflection.PortableExecutable.PEReader]::new($stream)
            try {
                # Code for a machine beside the IL changes the image's machine type, or gives it a native header.
                $reader.PEHeaders.CoffHeader.Machine | Should -Be 'I386' -Because "$($image.Name) is to run everywhere"
                $reader.PEHeaders.CorHeader.ManagedNativeHeaderDirectory.Size | Should -Be 0 -Because "$($image.Name) is to run everywhere"
            }
            finally {
                $reader.Dispose()
            }
        }
    }

    It 'has an agent for the machine that packed it' -Skip:(-not $IsLinux) {
        # Bytes 18 and 19 of an ELF file are the machine's type.
        $machine = @{ X64 = 0x3E; Arm64 = 0xB7 }["$([Runtime.InteropServices.RuntimeInformation]::OSArchitecture)"]
        $header = Get-Content -Path (Join-Path $module.ModuleBase 'bin/agent/pgcluster') -AsByteStream -TotalCount 20
        [Text.Encoding]::ASCII.GetString($header, 1, 3) | Should -Be 'ELF'
        [BitConverter]::ToUInt16($header, 18) | Should -Be $machine
    }
}

Describe '<Name>' -Tag Quick -ForEach $cases {
    BeforeAll {
        $cmdlet = Get-Command $name
    }

    It 'has the parameters it is known by' {
        $actual = $cmdlet.Parameters.Keys | Where-Object { $_ -notin [Management.Automation.PSCmdlet]::CommonParameters } | Sort-Object
        $shared = @(
            if ($cmdlet.ImplementingType.IsSubclassOf([PgCluster.Cmdlets.ClusterCmdlet])) { 'Cluster' }
            if ($cmdlet.Verb -eq 'Test') { 'AsPester', 'Quiet' }
        )
        @($actual) | Should -Be @($pinned + $shared | Sort-Object)
    }

    It 'shows no type of the private load context' {
        $types = @($cmdlet.OutputType.Type) + @($cmdlet.Parameters.Values.ParameterType) | Where-Object { $_ }
        foreach ($type in $types) {
            $element = if ($type.HasElementType) { $type.GetElementType() } else { $type }
            [Runtime.Loader.AssemblyLoadContext]::GetLoadContext($element.Assembly).Name |
                Should -Be 'Default' -Because "$element is for everybody"
        }
    }

    It 'says what it returns' {
        $cmdlet.OutputType.Count | Should -BeGreaterThan 0
    }

    It 'has its class where it belongs' {
        $cmdlet.ImplementingType.FullName | Should -Be "PgCluster.Commands.$($name -replace '-')Command"
    }
}

Describe 'Cmdlets that change something' -Tag Quick {
    It 'asks by ShouldProcess: <_>' -ForEach 'Initialize-PgCluster', 'Add-PgClusterNode', 'Remove-PgClusterNode', 'Invoke-PgFailover',
        'Invoke-PgElection', 'Invoke-PgHandover', 'Invoke-PgRoleAdjustment', 'Suspend-PgCluster', 'Resume-PgCluster', 'Suspend-PgPooler',
        'Resume-PgPooler', 'Restart-PgPooler', 'Update-PgDaemon', 'Stop-PgDaemon', 'Stop-PgClusterJob', 'Repair-PgClusterNode',
        'Restart-PgClusterNode', 'Suspend-PgClusterNode', 'Set-PgClusterNode', 'Resume-PgClusterNode', 'New-PgPlayground',
        'Remove-PgPlayground', 'New-PgClusterConfig',
        'New-PgSwitchover', 'Start-PgSwitchover', 'Stop-PgSwitchover', 'Reset-PgSwitchover', 'Complete-PgSwitchover' {
        (Get-Command $_).Parameters.Keys | Should -Contain 'WhatIf'
    }

    It 'asks without being told to before what cannot be taken back, and before nothing else' {
        $impact = foreach ($cmdlet in $cmdlets) {
            $attribute = $cmdlet.ImplementingType.GetCustomAttributes([Management.Automation.CmdletAttribute], $false)[0]
            if ($attribute.ConfirmImpact -eq 'High') { $cmdlet.Name }
        }
        $impact | Sort-Object |
            Should -Be 'Complete-PgClusterRestore', 'Complete-PgClusterUpgrade', 'Complete-PgSwitchover', 'Initialize-PgCluster',
            'Invoke-PgElection', 'Invoke-PgFailover', 'Invoke-PgMaintenance', 'Remove-PgBackup', 'Remove-PgCluster',
            'Remove-PgClusterNode', 'Repair-PgCluster', 'Start-PgSwitchover', 'Stop-PgActivity', 'Unregister-PgCluster', 'Update-PgCluster'
    }
}

Describe 'The table of errors' -Tag Quick {
    BeforeAll {
        $reasons = [enum]::GetValues([PgCluster.Reason])
        $entries = @($reasons | ForEach-Object { [PgCluster.Cmdlets.ErrorTable]::Of($_) })
        $own = @([PgCluster.Cmdlets.ErrorTable].GetProperties('Public,Static') | ForEach-Object { $_.GetValue($null) })
    }

    It 'has an entry for every reason' {
        $entries.Count | Should -Be $reasons.Count
        $own.Count | Should -BeGreaterThan 0
    }

    It 'refuses what is no reason' {
        { [PgCluster.Cmdlets.ErrorTable]::Of(9999) } | Should -Throw
    }

    It 'has ids that are unique and without blanks' {
        $ids = @($entries.Id) + @($own.Id)
        $ids | Where-Object { $_ -notmatch '^[A-Z][A-Za-z]+$' } | Should -BeNullOrEmpty
        @($ids | Sort-Object -Unique).Count | Should -Be $ids.Count
    }

    It 'always has a category and an action' {
        foreach ($entry in $entries + $own) {
            $entry.Category | Should -Not -Be 'NotSpecified'
            $entry.RecommendedAction | Should -Match '^[A-Z(''].+\.$'
        }
    }

    It 'is in about_PgCluster_Automation as it is' {
        $about = Get-Content -Path (Join-Path $module.ModuleBase 'en-US/about_PgCluster_Automation.help.txt')
        foreach ($entry in $entries + $own) {
            @($about -match "^\s+$($entry.Id)\s+$($entry.Category)$").Count |
                Should -Be 1 -Because "$($entry.Id) is documented as $($entry.Category)"
        }
    }
}

Describe 'The views' -Tag Quick {
    BeforeAll {
        [xml]$formats = Get-Content -Path (Join-Path $module.ModuleBase 'PgCluster.Format.ps1xml')
        $steps = @(
            [PgCluster.StepReport]::new('pause', 'Run', 'app,pg01', 0.01, 0.02, $true, '2 poolers')
            [PgCluster.StepReport]::new('stop', 'Run', 'pg01', 0.03, 0.5, $false, 'it did not stop')
            [PgCluster.StepReport]::new('pause', 'Undo', 'app,pg01', 0.53, 0.02, $true, '')
        )
        $report = [PgCluster.OperationReport]@{
            Id = '0190'; Kind = 'failover'; Cluster = 'demo'; Outcome = 'RolledBack'; OldPrimary = 'pg01'; NewPrimary = 'pg01'; Actor =
                'me@here'; Why = 'a try'
            StartedAt = [DateTimeOffset]'2026-01-02T03:04:05Z'; DurationSeconds = 1.5; PausedSeconds = 0.54; Steps =
                [PgCluster.StepReport[]]$steps
            Error = 'it did not stop'; ErrorReason = 'StepTimeout'
        }
        $node = [PgCluster.ClusterNode]@{
            Cluster = 'demo'; Name = 'pg02'; Host = '127.0.0.1'; Port = 5432; Role = 'Standby'; SyncState = 'Sync'; State =
                'Running'; Timeline = 3
            Lsn = '0/3000060'; ReplayLsn = '0/3000060'; LagBytes = 0; LagSeconds = 0.0
        }
        $pooler = [PgCluster.PoolerInfo]@{
            Cluster = 'demo'; Name = 'app'; Host = '127.0.0.1'; Port = 6432; State = 'Active'
            PointsTo = '127.0.0.1:5432'; PoolMode = 'transaction'; Clients = 16
        }
    }

    It 'shows under each heading the value of the property with that name' {
        # Each view gets a sample whose texts and numbers derive from the property's name, so a cell of another property differs.
        $cells = foreach ($view in $formats.Configuration.ViewDefinitions.View.Where{ -not $_.CustomControl }) {
            $type = $view.ViewSelectedBy.TypeName.Split('#')[0] -as [type]
            $sample = [Runtime.CompilerServices.RuntimeHelpers]::GetUninitializedObject($type)
            foreach ($property in $type.GetProperties().Where{ $_.CanWrite }) {
                $kind = [Nullable]::GetUnderlyingType($property.PropertyType) ?? $property.PropertyType
                $value = if ($kind -eq [string]) { "the $($property.Name)" } elseif ($kind.IsPrimitive) { $property.Name.Length -as $kind }
                if ($null -ne $value) { $property.SetValue($sample, $value.PSObject.BaseObject) }
            }

            $headings = $view.SelectNodes('.//TableColumnHeader/Label | .//ListItem/Label').InnerText
            $scripts = $view.SelectNodes('.//TableColumnItem/ScriptBlock | .//ListItem/ScriptBlock').InnerText
            foreach ($i in 0..($headings.Count - 1)) {
                $sample.PSObject.Properties.Name | Should -Contain $headings[$i] -Because $view.Name
                $shown = ($sample | ForEach-Object ([scriptblock]::Create($scripts[$i]))) -replace '\e\[\d+m'
                @{ Name = "$($view.Name).$($headings[$i])"; Value = $sample.($headings[$i]); Shown = $shown }
            }
        }

        $scalars = $cells.Where{ $_.Value -is [IConvertible] -and $_.Value -isnot [datetime] }
        $scalars.Count | Should -BeGreaterThan 250
        $scalars.Where{ $_.Value -is [bool] ? "$($_.Value)" -ne $_.Shown : $_.Value -ne $_.Shown }.Name | Should -BeNullOrEmpty
    }

    It 'has times that compare with Get-Date' {
        $backup = [PgCluster.ClusterBackup]@{ StartedAt = [DateTimeOffset]::UtcNow.AddDays(-2); FinishedAt =
            [DateTimeOffset]::UtcNow.AddHours(-25) }
        $backup | Where-Object Started -LT (Get-Date).AddDays(-30) | Should -BeNullOrEmpty
        ((Get-Date).ToUniversalTime() - $backup.Finished.ToUniversalTime()).Days | Should -Be 1
    }

    It 'shows control characters in place of obeying them' {
        $text = [PgCluster.StepReport]::new('stop', 'Run', 'pg01', 0, 0, $false, "`e[2Jgone") | Out-String -Width 200
        $text | Should -Match '\\x1b\[2Jgone'
    }

    It 'names only types and properties that exist' {
        $assembly = [PgCluster.ClusterNode].Assembly
        foreach ($view in $formats.Configuration.ViewDefinitions.View) {
            $type = $view.ViewSelectedBy.TypeName.Split('#')[0] -as [type]
            $type | Should -Not -BeNullOrEmpty -Because $view.ViewSelectedBy.TypeName
            $used = @($view.SelectNodes('.//PropertyName').InnerText) +
                @([regex]::Matches($view.InnerXml, '\$_\.(\w+)').ForEach({ $_.Groups[1].Value }))
            foreach ($property in $used | Where-Object { $_ }) {
                $known = @($type.GetProperties().Name) + (Get-TypeData $type.FullName).Members.Keys + 'Status', 'Name', 'ToString',
                    'PSObject' + @(if ($type.Name -in 'PreflightCheck', 'SettingChange') { 'Cluster' })
                $known | Should -Contain $property -Because "the view of $type shows it"
            }
        }

        [xml]$types = Get-Content -Path (Join-Path $module.ModuleBase 'PgCluster.Types.ps1xml')
        foreach ($entry in $types.Types.Type) {
            $type = $entry.Name -as [type]
            $type | Should -Not -BeNullOrEmpty -Because $entry.Name
            foreach ($name in @($entry.SelectNodes('.//ReferencedProperties/Name').InnerText) +
                @($entry.SelectNodes('.//ReferencedMemberName').InnerText) | Where-Object { $_ }) {
                $type.GetProperty($name) | Should -Not -BeNullOrEmpty -Because "$($entry.Name).$name is referred to"
            }
        }
    }

    It 'shows an operation with its outcome and its steps' {
        $text = $report | Out-String
        $text | Should -Match 'Failover of demo: RolledBack, pg01 stays the primary in 1\.500 s, clients paused 0\.540 s'
        $text | Should -Match 'StepTimeout: it did not stop'
        $text | Should -Match 'by me@here: a try'
        $text | Should -Match 'undo pause'
        $text | Should -Match '(?m)^stop [ ░]*█+[ ░]*500 ms FAILED'
        $text | Should -Match '(?m)^stop\s+30\.0\s+500\.0\s+pg01\s+False'
    }

    It 'shows operations as lines with Format-Table' {
        $lines = ($report | Format-Table | Out-String).Trim() -split "`n"
        $lines[0] | Should -Match 'Cluster: demo'
        $lines[-1] | Should -Match 'failover\s+RolledBack\s+1\.500 it did not stop; by me@here'
    }

    It 'shows nodes and poolers' {
        ($node | Out-String) | Should -Match '(?m)^pg02\s+Standby\s+Sync\s+Running\s+3\s+0'
        ($pooler | Out-String) | Should -Match '(?m)^app\s+Active\s+127\.0\.0\.1:5432\s+transaction\s+16\s+0'
    }

    It 'shows copies from another process in the same way' {
        $copy = [Management.Automation.PSSerializer]::Deserialize([Management.Automation.PSSerializer]::Serialize($node))
        $copy.PSObject.TypeNames[0] | Should -Be 'Deserialized.PgCluster.ClusterNode'
        ($copy | Out-String) | Should -Be ($node | Out-String)
        $copy = [Management.Automation.PSSerializer]::Deserialize([Management.Automation.PSSerializer]::Serialize($report, 5))
        ($copy | Format-Table | Out-String) | Should -Be ($report | Format-Table | Out-String)
    }

    It 'returns every enumeration from a job as its name' {
        foreach ($type in [PgCluster.ClusterNode].Assembly.GetExportedTypes().Where{ $_.IsEnum }) {
            $text = [Management.Automation.PSSerializer]::Serialize([pscustomobject]@{ Value = $type.GetEnumValues()[0] }, 3)
            [Management.Automation.PSSerializer]::Deserialize($text).Value | Should -BeOfType string -Because $type
        }
    }

    It 'gives flat JSON' {
        $json = $node | ConvertTo-Json -EnumsAsStrings | ConvertFrom-Json
        $json.Lsn | Should -Be '0/3000060'
        $json.LagBytes | Should -Be 0
        $json.LagSeconds | Should -Be 0
        $json.Role | Should -Be 'Standby'
        foreach ($property in $json.PSObject.Properties) {
            $property.Value -is [Management.Automation.PSCustomObject] | Should -BeFalse -Because "$($property.Name) is a scalar"
        }
    }
}

Describe 'Durations' -Tag Quick {
    It 'are taken as people type them by every parameter that is one' {
        $durations = foreach ($cmdlet in Get-Command -Module PgCluster) {
            foreach ($parameter in $cmdlet.Parameters.Values) {
                $type = [Nullable]::GetUnderlyingType($parameter.ParameterType) ?? $parameter.ParameterType
                if ($type -eq [timespan] -or $parameter.Name -like '*Sec') {
                    [pscustomobject]@{
                        Of       = "$cmdlet -$($parameter.Name)"
                        Type     = $type
                        Duration = $parameter.Attributes.Where({ $_ -is [PgCluster.Cmdlets.DurationAttribute] })[0]
                    }
                }
            }
        }
        $durations.Count | Should -BeGreaterThan 10
        foreach ($one in $durations) {
            $one.Duration | Should -Not -BeNullOrEmpty -Because "$($one.Of) is a duration"
            $meant = $one.Duration.Transform($null, '1m30s') -as $one.Type
            ($meant -is [timespan] ? $meant.TotalSeconds : $meant) | Should -Be 90 -Because "that is what somebody means at $($one.Of)"
        }
    }

    It 'are <Seconds> s when somebody types <Typed>' -ForEach @(
        @{ Typed = '30'; Seconds = 30 }, @{ Typed = "'5'"; Seconds = 5 }, @{ Typed = '30s'; Seconds = 30 },
            @{ Typed = '5m'; Seconds = 300 }, @{ Typed = '1m30s'; Seconds = 90 }
        @{ Typed = '500ms'; Seconds = 0.5 }, @{ Typed = '0.5'; Seconds = 0.5 }, @{ Typed = '(1 / 4)'; Seconds = 0.25 },
            @{ Typed = '2d'; Seconds = 172800 }, @{ Typed = '00:05:00'; Seconds = 300 }
        @{ Typed = '(New-TimeSpan -Minutes 5)'; Seconds = 300 }, @{ Typed = '([pscustomobject]@{ Wait = 7 }).Wait'; Seconds = 7 }
    ) {
        # The script block is created at run time, because the attribute exists only after the module is loaded.
        $take = [scriptblock]::Create("param([PgCluster.Cmdlets.Duration()] [timespan] `$For) `$For.TotalSeconds")
        [scriptblock]::Create("& `$args[0] $Typed").Invoke($take)[0] | Should -Be $seconds
    }

    It 'are refused when nobody can know what is meant' {
        { Wait-PgClusterNode -Timeout 'soon' } | Should -Throw -ExpectedMessage '*30 (seconds), 30s, 5m*'
        { Suspend-PgPooler app -TimeoutSec 1kb } | Should -Throw -ExpectedMessage '*30 (seconds), 30s, 5m*'
    }
}

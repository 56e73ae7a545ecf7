# The cmdlets and commands for settings and pg_hba.conf, on a playground of their own.

BeforeAll {
    . "$PSScriptRoot/../Support/Common.ps1"
    $path = Get-PackedModule
    Import-Module $path
    $name = "pester$PID"
    $playground = New-PgPlayground $name
    $null = $playground | Connect-PgCluster
    $program = ($playground.Processes | Where-Object Name -EQ agent-pg01 | ForEach-Object { Get-Process -Id $_.Pid }).Path
    Wait-Until { Test-PgFailover } 'the cluster to be ready' -BudgetSec 60
}

AfterAll {
    if ($name) { Remove-PgPlayground $name -Confirm:$false -ErrorAction Ignore }
}

Describe 'Settings' -Tag Cluster {
    It 'are shown per node with -WhatIf, which changes nothing' {
        $plan = Set-PgClusterSetting @{ max_connections = 400; work_mem = '64 mb'; jit = $false } -WhatIf -WarningVariable warnings 3>$null
        $rows = $plan | Where-Object Node -EQ (Get-PgCluster).Primary
        $rows | ForEach-Object { "$($_.Order) $($_.Name) $($_.OldValue) $($_.NewValue) $($_.Action)" } |
            Should -Be '3 jit on off Reload', '3 max_connections 200 400 Restart', '3 work_mem 4MB 64MB Reload'
        "$warnings" | Should -Match 'imports \d+ values'
        (Get-PgClusterSetting max_connections).Source | Should -Be File
    }

    It 'refuse a size without quotes, which PowerShell has turned into bytes' {
        "$(Get-ErrorOf { Set-PgClusterSetting @{ work_mem = 64MB } })" | Should -Match "write the size in quotes"
    }

    It 'keep the meaning of <Call>' -ForEach @(
        @{ Call = 'statement_timeout 30s'; Value = '30s' }, @{ Call = 'statement_timeout 1d'; Value = '1d' }
        @{ Call = 'vacuum_cost_delay 100us'; Value = '100us' }, @{ Call = 'vacuum_cost_delay ([timespan]1000)'; Value = '100us' }
        @{ Call = 'statement_timeout 500'; Value = '500' }, @{ Call = '@{ checkpoint_timeout = 45s }'; Value = '45s' }
        @{ Call = 'shop.version 1.10'; Value = '1.10' }, @{ Call = "@{ 'shop.code' = 007 }"; Value = '007' }
        @{ Call = '@{ log_file_mode = 0400 }'; Value = '0400' }, @{ Call = '([ordered]@{ log_file_mode = 0400 })'; Value = '0400' }
        @{ Call = "-InputObject ('Name,Value,Unit', 'statement_timeout,30,s' | ConvertFrom-Csv)"; Value = '30s' }
        @{ Call = "-InputObject ('Name,Value,Unit', 'temp_buffers,2048,8kB' | ConvertFrom-Csv)"; Value = '16MB' }
    ) {
        $plan = & ([scriptblock]::Create("Set-PgClusterSetting $Call -WhatIf")) 3>$null
        $plan[0].NewValue | Should -BeExactly $Value
    }

    It 'refuse <_>, which has lost its meaning' -ForEach @(
        { Set-PgClusterSetting @{ statement_timeout = 60s } -WhatIf }
        { Set-PgClusterSetting @{ log_rotation_age = 1d } -WhatIf }
        { Set-PgClusterSetting @{ 'shop.cache' = 64MB } -WhatIf }
        { $table = @{ vacuum_cost_delay = 50us }; Set-PgClusterSetting $table -WhatIf }
        { $delay = 5s; Set-PgClusterSetting auto_explain.log_min_duration $delay -WhatIf }
        { @{ lock_timeout = 5s } | Set-PgClusterSetting -WhatIf }
        { Set-PgClusterSetting search_path public, 007 -WhatIf }
        { $table = @{ log_file_mode = 0400 }; Set-PgClusterSetting $table -WhatIf }
        { $table = @{ 'shop.cache' = 64MB }; Set-PgClusterSetting $table -WhatIf }
    ) {
        $_ | Should -Throw '*in quotes*'
    }

    It 'refuse a value that would be changed: <Cause>' -ForEach @(
        @{ Cause = 'round'; Call = { Set-PgClusterSetting log_rotation_age ([timespan]'0:0:20') -WhatIf } }
        @{ Cause = 'fraction'; Call = { Set-PgClusterSetting @{ max_connections = 250.5 } -WhatIf } }
        @{ Cause = 'DateKind'; Call = { '{"Name":"shop.since","Value":"2026-03-01T10:00:00+02:00"}' | ConvertFrom-Json | Set-PgClusterSetting -WhatIf } }
        @{ Cause = 'column Cluster'; Call = { 'Cluster,Name,Value', '"",work_mem,8MB' | ConvertFrom-Csv | Set-PgClusterSetting -WhatIf } }
    ) {
        $Call | Should -Throw "*$Cause*"
    }

    It 'that weaken a guarantee need a confirmation' {
        $text = Invoke-Fresh ("Import-Module '$path'; " +
            "try { Set-PgClusterSetting @{ fsync = 'off' } -ConfigFile '$($playground.ConfigFile)' 3>`$null } catch { `"refused: `$_`" }")
        $text | Should -Match '^refused: .*(NonInteractive|not interactive)'
        (Get-PgClusterSetting fsync).Value | Should -Be on
    }

    It 'that stop the queries on standbys cause a warning' {
        $null = Set-PgClusterSetting @{ default_transaction_isolation = 'serializable' } -WhatIf -WarningVariable warnings 3>$null
        "$warnings" | Should -Match default_transaction_isolation
    }

    It 'stay pending with -NoRestart, until the nodes are restarted' {
        (Set-PgClusterSetting @{ shared_buffers = '40MB' } -NoRestart 3>$null).Outcome | Should -Be Succeeded
        (Get-PgClusterSetting shared_buffers).PendingValue | Should -Be '40MB'
        (Compare-PgClusterSetting).Cause | Should -Be (@('a restart is pending') * 3)
        $null = Restart-PgClusterNode -PendingRestart -Confirm:$false
        Compare-PgClusterSetting | Should -BeNullOrEmpty
        (Test-PgCluster -Detailed | Where-Object Name -EQ ClusterSettings).Status | Should -Be Passed
    }

    It 'of the cluster can be piped back' {
        $rows = Get-PgClusterSetting | Where-Object Source -EQ Cluster
        $rows.Name | Should -Contain pgcluster.revision
        $rows | Set-PgClusterSetting -WhatIf 3>$null | Where-Object { $_.OldValue -ne $_.NewValue } | Should -BeNullOrEmpty
    }

    It 'are exported, edited on Windows, compared and applied' {
        $file = Export-PgClusterSetting "$TestDrive/shop.conf"
        Compare-PgClusterSetting $file | Should -BeNullOrEmpty
        $lines = @('Work_Mem = 16 mb') + (Get-Content $file) + 'host app app 10.1.2.3 scram-sha-256'
        Set-Content $file ($lines -join "`r`n") -Encoding unicode
        (Compare-PgClusterSetting $file).Name | Should -Be work_mem, pg_hba
        (Import-PgClusterSetting $file).Outcome | Should -Be Succeeded
        Compare-PgClusterSetting $file | Should -BeNullOrEmpty
        (Get-PgClusterSetting work_mem).Value | Should -Be '16MB'
    }

    It 'have rules that can be the argument of their removal' {
        Remove-PgClusterAccess (Get-PgClusterAccess | Where-Object Address -EQ 10.1.2.3/32) -WhatIf | Out-String -Width 200 |
            Should -Match '10\.1\.2\.3/32'
    }

    It 'have rules that can be piped to their removal' {
        (Get-PgClusterAccess | Where-Object Address -EQ 10.1.2.3/32 | Remove-PgClusterAccess).Outcome | Should -Be Succeeded
        (Get-PgClusterAccess).Address | Should -Not -Contain 10.1.2.3/32
    }

    It 'have user name maps that can be added, listed and piped to their removal' {
        (Add-PgClusterAccess -UserMap 'krb /^(.*)@EXAMPLE\.COM$ \1', 'cert "Ann Lee" app').Outcome | Should -Be Succeeded
        (Get-PgClusterAccess -UserMap).SystemUser | Should -Be '/^(.*)@EXAMPLE\.COM$', '"Ann Lee"'
        (Get-PgClusterAccess -UserMap | Where-Object Map -EQ cert | Remove-PgClusterAccess).Outcome | Should -Be Succeeded
        (& $program access --user-map --json --config-file $playground.ConfigFile | ConvertFrom-Json).map | Should -Be krb
    }

    It 'are the same on the command line' {
        $PSNativeCommandUseErrorActionPreference = $false
        $cluster = '--config-file', $playground.ConfigFile
        (& $program settings set 'work_mem=20 MB' --node pg02 --dry-run --json @cluster | ConvertFrom-Json).changes.new_value |
            Should -Be '20MB'
        (& $program settings reset work_mem --json @cluster 2>$null | ConvertFrom-Json).outcome | Should -Be Succeeded
        (& $program settings get 'work_m*' --json @cluster | ConvertFrom-Json).value | Should -Be '4MB'
        & $program settings compare "$TestDrive/shop.conf" @cluster | Out-String | Should -Match 'work_mem\s+16MB'
        $LASTEXITCODE | Should -Be 1
        & $program access @cluster | Out-String | Should -Match 'generated\s+host\s+replication'
    }
}

# Runs every example of the help as it is printed, on a connected playground named demo. The examples of database moves also get the
# URIs $old and $new.

BeforeDiscovery {
    . "$PSScriptRoot/../../Support/Common.ps1"
    Import-Module (Get-PackedModule)
    # The examples that need hosts run in the scenarios of Hosts/. Those about backups and major upgrades have files of their own.
    $testedElsewhere = '^(New|Update|Repair|Remove)-PgCluster$|Credential|Backup|Restore|LostWrite|Cluster(Version|Upgrade)'
    $cases =
        foreach ($command in Get-Command -Module PgCluster | Where-Object Name -NotMatch $testedElsewhere | Sort-Object -Property Name) {
        foreach ($example in (Get-Help $command.Name).Examples.Example) {
            @{ Command = $command.Name; Title = $example.Title.Trim(' ', '-'); Code = $example.Code }
        }
    }
}

BeforeAll {
    . "$PSScriptRoot/../../Support/Common.ps1"
    Import-Module (Get-PackedModule)
    if (Get-PgPlayground demo*) {
        throw 'a playground named demo is on this machine already: remove it, or run these tests elsewhere'
    }

    & (Get-OpeningExample docs/tutorial/playground.md) | Disconnect-PgCluster
    $demo = Get-PgPlayground demo
    $env:PGPASSFILE, $env:PGUSER = $demo.PasswordFile, 'postgres'

    # A cluster with a past, as the examples of the history expect it.
    $first = Connect-PgCluster $demo.ConfigFile
    Wait-Until { Test-PgFailover } 'the cluster to be ready'
    $null = Invoke-PgFailover -Reason 'something to remember' -Confirm:$false
    Disconnect-PgCluster -Connection $first

    # The application's database as the source, and for each example an empty target beside it.
    function New-DatabasePair {
        $primary = (Get-PgClusterNode | Where-Object Role -EQ 'Primary')
        $server = "postgresql://postgres@$($primary.Host):$($primary.Port)"
        $script:targets++
        $null = psql -Xq -v ON_ERROR_STOP=1 "$server/postgres" -c "create database app_new$targets owner app"
        $null = psql -Xq -v ON_ERROR_STOP=1 "$server/app" `
            -c 'set client_min_messages = error; create table if not exists orders (id int primary key); insert into orders values (1) on conflict do nothing'
        "$server/app", "$server/app_new$targets"
    }

    # Rolls back a move that has cut over, and removes the move's schema from the application's database.
    function Remove-DatabasePair {
        param([string] $Old, [string] $New)

        if ((Get-PgSwitchover $Old $New -ErrorAction Ignore).WayBack) {
            $null = Start-PgSwitchover $Old $New -Rollback -Wait -Confirm:$false -Limit @{ HelloWindow = 0.5 } 3>$null
        }

        $null = psql -Xq -v ON_ERROR_STOP=1 $Old -c 'set client_min_messages = error; drop schema pgcluster_switchover cascade'
    }
}

AfterAll {
    $env:PGPASSFILE = $env:PGUSER = $null
    if ($demo) { Remove-PgPlayground demo -Confirm:$false -ErrorAction Ignore }
}

Describe 'The examples of <Command>' -Tag Cluster, Soak -ForEach $cases {
    BeforeAll {
        Push-Location $TestDrive
        $connected = Connect-PgCluster $demo.ConfigFile
        Wait-Until { @(Get-PgClusterNode | Where-Object State -NE 'Running').Count -eq 0 -and (Test-PgFailover) } 'the cluster to be calm'
    }

    AfterAll {
        Pop-Location
        Disconnect-PgCluster -Connection $connected
        Get-PgPlayground try, short -ErrorAction Ignore | Remove-PgPlayground
    }

    BeforeEach {
        if ($command -match '-PgSwitchover|^Compare-PgDatabase$') {
            $old, $new = New-DatabasePair
            $null = New-PgSwitchover $old $new -CopySchema -Stop ReadOnly
        }
    }

    AfterEach {
        if ($command -match '-PgSwitchover|^Compare-PgDatabase$') {
            Remove-DatabasePair $old $new
        }
    }

    It 'run: <Title>' {
        $failures = @()
        $output = & {
            $ErrorActionPreference = 'Continue'
            & ([scriptblock]::Create($code)) 2>&1 3>$null 6>$null
        }
        $failures = @($output | Where-Object { $_ -is [Management.Automation.ErrorRecord] })
        $failures | Should -BeNullOrEmpty

        # An example must return something, unless its cmdlet has no output, or it selects a state that a healthy cluster lacks.
        $isSilentCmdlet = $command -in 'Disconnect-PgCluster', 'Remove-PgPlayground', 'Remove-PgScheduledOperation', 'Stop-PgClusterJob',
            'Stop-PgSwitchover'
        $mayFindNothing = $code -match '-WhatIf|-LeaseId|IsRootBlocker|throw|Where-Object (State|Outcome|PointsTo|ElapsedSeconds)'
        if (-not $isSilentCmdlet -and -not $mayFindNothing) {
            $output | Should -Not -BeNullOrEmpty
        }
    }
}

Describe 'The opening example of a page' {
    BeforeDiscovery {
        # This file runs the pages in $here. $elsewhere names the test file for each other page.
        $here = 'docs/how-to/applications.md', 'docs/how-to/monitoring.md', 'docs/how-to/runbooks.md', 'docs/how-to/troubleshooting.md',
            'docs/how-to/replication-slots.md', 'docs/how-to/settings.md', 'docs/how-to/failover.md', 'docs/how-to/database-move.md'

        $elsewhere = @{
            'first-cluster' = 'Hosts/NewCluster/NewCluster.ps1'
            'backups'       = 'Hosts/NewCluster/NewCluster.ps1'
            'restore'       = 'Hosts/NewCluster/NewCluster.ps1'
            'prepared-file' = 'Hosts/PreparedFile/PreparedFile.ps1'
            'maintenance'   = 'Hosts/HostEvents/HostEvents.ps1'
            'configure'     = 'Hosts/ManualSetup/ManualSetup.ps1'
            'major-upgrade' = 'MajorUpgrade/MajorUpgrade.Tests.ps1'
            'playground'    = 'Cmdlets/Examples/Examples.Tests.ps1'
            'patroni'       = 'Patroni/Patroni.Tests.ps1'
            'pacemaker'     = 'Pacemaker/Pacemaker.Tests.ps1'
            'second-site'   = 'Hosts/Sites/Sites.Tests.ps1'
        }
        $others = Get-ChildItem "$Repository/docs/tutorial", "$Repository/docs/how-to" |
            Where-Object { "docs/how-to/$($_.Name)" -notin $here -and (Get-Content $_) -contains '```powershell' } |
            ForEach-Object { @{ Page = $_.BaseName; Runner = $elsewhere[$_.BaseName] } }
    }

    It 'runs in another test: <Page>' -ForEach $others {
        "$Repository/tests/Pester/$runner" | Should -FileContentMatch "^[^#]*docs/.*/$page.md"
    }

    It 'runs on a playground: <_>' -Tag Cluster -ForEach $here {
        $opening = Get-OpeningExample $_
        $ConfirmPreference = 'None'
        $connected = Connect-PgCluster $demo.ConfigFile
        try {
            Wait-Until { Test-PgFailover } 'the cluster to be calm'
            $old, $new = if ($opening -match 'PgSwitchover') { New-DatabasePair }
            & $opening 3>$null 4>$null 6>$null | Out-String -Width 140 | Write-Host
            if ($old) { Remove-DatabasePair $old $new }
        }
        finally {
            Disconnect-PgCluster -Connection $connected
        }
    }
}

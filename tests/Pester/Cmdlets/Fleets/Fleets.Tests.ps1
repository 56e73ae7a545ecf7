# Cmdlets that read several clusters. The etcd of each cluster is a socket that accepts connections and never answers.

BeforeAll {
    . "$PSScriptRoot/../../Support/Common.ps1"
    $module = Get-PackedModule
    Import-Module $module
    $homeBefore = $env:XDG_CONFIG_HOME

    # Writes clusters into a new configuration folder, and returns their sockets.
    function New-SilentFleet([string[]] $Names, [string] $Timeout) {
        $env:XDG_CONFIG_HOME = "$TestDrive/$(New-Guid)"
        $folder = New-Item "$env:XDG_CONFIG_HOME/pgcluster" -ItemType Directory
        $options = @{ 'etcd.timeout' = $Timeout; 'etcd.dial_timeout' = $Timeout; 'health.observer_timeout' = '1h' }
        'leader.ttl', 'agent.state_ttl', 'health.failover_timeout' | ForEach-Object { $options[$_] = '20m' }
        foreach ($name in $Names) {
            $listener = [Net.Sockets.TcpListener]::new([ipaddress]::Loopback, 0)
            $listener.Start()
            $configuration = @{
                Node         = 'pg01=127.0.0.1:2'
                EtcdEndpoint = "http://$($listener.LocalEndpoint)"
                AgentPort    = 4
                HttpPort     = 5
                Option       = $options
            }
            $null = New-PgClusterConfig $name @configuration -Path "$folder/$name.toml"
            $listener
        }
    }
}

AfterAll { $env:XDG_CONFIG_HOME = $homeBefore }

Describe 'Several clusters' -Tag Quick {
    AfterEach { $listeners | ForEach-Object Dispose }

    It 'are all asked before the first has answered: <_>' -ForEach @(
        'Test-PgCluster -Cluster fleet-a, fleet-b, fleet-c'
        'Get-PgClusterHistory -Cluster fleet-*'
        '"fleet-a", "fleet-b", "fleet-c" | Get-PgClusterNode'
    ) {
        $listeners = New-SilentFleet fleet-a, fleet-b, fleet-c -Timeout 2m
        $command = $_
        $job = Start-ThreadJob { Import-Module $using:module; & ([scriptblock]::Create($using:command)) }
        try {
            Wait-Until { $listeners.Pending() -notcontains $false } 'a connection to every cluster' 60
            $job.State | Should -Be Running
        }
        finally {
            $job | Remove-Job -Force
        }
    }

    It 'keep their order, and each piped one gets its own result' {
        $listeners = New-SilentFleet fleet-a, fleet-b, fleet-c -Timeout 300ms
        $checks = 'fleet-c', 'fleet-a', 'fleet-b' | Test-PgCluster -Detailed -WarningAction Ignore

        $checks.Cluster | Get-Unique | Should -Be fleet-c, fleet-a, fleet-b
        'fleet-a', 'fleet-b' | Test-PgCluster -WarningAction Ignore | Should -Be $false, $false
        Test-PgCluster -Cluster fleet-* -WarningAction Ignore | Should -BeExactly $false
    }

    It 'each report their own error' {
        $listeners = New-SilentFleet fleet-a, fleet-b -Timeout 300ms
        Get-PgClusterHistory -Cluster fleet-* -ErrorAction SilentlyContinue -ErrorVariable failures

        $failures | Should -HaveCount 2
    }

    It 'stay in step with a command that produces them one by one' {
        $listeners = New-SilentFleet fleet-a, fleet-b -Timeout 300ms
        $seen = 'fleet-a', 'fleet-b' | ForEach-Object { $_ } -PipelineVariable current | Test-PgCluster -WarningAction Ignore |
            ForEach-Object { $current }

        $seen | Should -Be fleet-a, fleet-b
    }

    It 'are abandoned when a later command stops the pipeline' {
        $listeners = New-SilentFleet fleet-a, fleet-b, fleet-c -Timeout 300ms
        $first = Test-PgCluster -Cluster fleet-* -Detailed -WarningAction Ignore | Select-Object -First 1

        $first.Cluster | Should -Be fleet-a
    }

    It 'include a linked cluster directory, unless a file describes the same cluster' {
        $listeners = New-SilentFleet fleet-a, fleet-b -Timeout 300ms
        $folder = "$env:XDG_CONFIG_HOME/pgcluster"
        $directory = New-Item "$TestDrive/$(New-Guid)" -ItemType Directory
        Move-Item "$folder/fleet-b.toml" "$directory/cluster.toml"
        $null = New-Item "$folder/fleet-b" -ItemType SymbolicLink -Target $directory
        $null = New-Item "$folder/fleet-old" -ItemType Directory
        Copy-Item "$folder/fleet-a.toml" "$folder/fleet-old/cluster.toml"

        (Test-PgCluster -Cluster fleet-* -Detailed -WarningAction Ignore).Cluster | Get-Unique | Should -Be fleet-a, fleet-b
        Get-ErrorOf { Test-PgCluster -Cluster fleet-old } | Should -Match "'fleet-old' is not connected"
    }

    It 'are read although a pattern also matches an invalid file, but not if a list names it' {
        $listeners = New-SilentFleet fleet-a, fleet-c -Timeout 300ms
        Set-Content "$env:XDG_CONFIG_HOME/pgcluster/fleet-b.toml" '[cluster'
        $checks = Test-PgCluster -Cluster fleet-* -Detailed -WarningAction Ignore -ErrorAction SilentlyContinue -ErrorVariable failures

        $checks.Cluster | Get-Unique | Should -Be fleet-a, fleet-c
        $failures | Should -HaveCount 1
        $failures[0] | Should -Match 'fleet-b\.toml'
        Test-PgCluster -Cluster fleet-a, fleet-b -Detailed -ErrorAction SilentlyContinue | Should -BeNullOrEmpty
    }

    It 'are refused if a pattern matches none' {
        $listeners = New-SilentFleet fleet-a -Timeout 300ms

        Get-ErrorOf { Test-PgCluster -Cluster other-* } | Should -Match "no cluster matches 'other-\*'"
    }
}

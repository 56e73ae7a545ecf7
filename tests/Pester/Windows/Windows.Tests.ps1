# The packed module in the Windows build of PowerShell, under Wine, against a playground.

BeforeDiscovery { $canRun = (Get-Command wine -ErrorAction Ignore) -and (Test-Path "$PSHOME/../win/pwsh.exe") }

Describe 'A Windows client (needs Wine, and PowerShell installed as a .NET tool)' -Tag Cluster -Skip:(-not $canRun) {
    BeforeAll {
        . "$PSScriptRoot/../Support/Common.ps1"
        Import-Module (Get-PackedModule)
        $PSNativeCommandUseErrorActionPreference = $true
        function ConvertTo-WinePath([string] $Path) { 'Z:' + $Path.Replace('/', '\') }

        # Not in TestDrive, which Pester would search through Wine's link to the root directory.
        $root = mktemp -d
        $project = Copy-Item "$Repository/build/PowerShellRuntime.proj" "$root/Runtime.csproj" -PassThru
        $packages = "$Repository/artifacts/tools/windows"
        $null = dotnet restore $project --property:System=win-x64 --packages $packages

        # Builds a .NET installation for Windows from the runtime packages.
        foreach ($framework in 'Microsoft.WindowsDesktop.App', 'Microsoft.NETCore.App') {
            $package = Get-ChildItem "$packages/$($framework.ToLowerInvariant()).runtime.win-x64" |
                Sort-Object { [version]$_.Name } -Bottom 1
            $target = New-Item "$root/dotnet/shared/$framework/$($package.Name)" -ItemType Directory
            Copy-Item "$package/runtimes/win-x64/lib/net10.0/*", "$package/runtimes/win-x64/native/*" $target
        }

        Copy-Item "$target/hostfxr.dll" (New-Item "$root/dotnet/host/fxr/$($package.Name)" -ItemType Directory)
        $playground = New-PgPlayground "windows$PID" -Nodes 2 -EtcdMembers 1 -TimeoutSec 300

        # Wine 8 lacks the key derivation that .NET uses for SCRAM.
        foreach ($data in $playground.Servers.DataDirectory) {
            sed -i '1i host all postgres 127.0.0.1/32 password' "$data/pg_hba.conf"
            sh -c "kill -HUP $(Get-Content "$data/postmaster.pid" -TotalCount 1)"
        }

        # Without the three options of .NET, it crashes under Wine at random.
        $wine = @(
            '-u', 'XDG_CONFIG_HOME', '-u', 'DOTNET_ROOT_X64', "WINEPREFIX=$root/wine", 'WINEDEBUG=-all',
                "DOTNET_ROOT=$(ConvertTo-WinePath "$root/dotnet")"
            'DOTNET_EnableWriteXorExecute=0', 'DOTNET_gcConcurrent=0', 'DOTNET_TieredCompilation=0'
            "PSModulePath=$(ConvertTo-WinePath "$Repository/artifacts/module")", 'PGUSER=postgres', 'PGREQUIREAUTH=password'
            'POWERSHELL_TELEMETRY_OPTOUT=1', 'POWERSHELL_UPDATECHECK=Off')
        $null = env @wine 'WINEDLLOVERRIDES=mscoree=;mshtml=' wineboot -i 2>&1
        $null = env @wine wine winecfg -v win10 2>&1

        $appData = "$root/wine/drive_c/users/$([Environment]::UserName)/AppData/Roaming"
        Copy-Item $playground.PasswordFile (New-Item "$appData/postgresql/pgpass.conf" -Force)
        Copy-Item $playground.ConfigFile (New-Item "$appData/pgcluster/cluster.toml" -Force)

        # Without a terminal, pwsh.exe runs nothing.
        $session =
            "wine '$PSHOME/../win/pwsh.exe' -NoProfile -ExecutionPolicy Bypass -File '$(ConvertTo-WinePath "$PSScriptRoot/Session.ps1")'"
        $null = env @wine timeout 900 script `
            -qec "$session $($playground.Name) '$(ConvertTo-WinePath "$root/results.json")'" "$Repository/artifacts/test-results/wine.log"
        $results = Get-Content "$root/results.json" | ConvertFrom-Json
    }

    AfterAll {
        $PSNativeCommandUseErrorActionPreference = $false
        if ($wine) { env @wine wineserver -k }
        if ($playground) { $playground | Remove-PgPlayground }
        if ($root) { rm -rf $root }
    }

    It 'completes the step <Step>' -ForEach @(
        @{ Step = 'System'; Expected = 'True' }, @{ Step = 'Connect'; Expected = "windows$PID" }, @{ Step = 'Nodes'; Expected = 'Primary Standby' }
        @{ Step = 'Check'; Expected = 'passed' }, @{ Step = 'Failover'; Expected = 'Succeeded' }, @{ Step = 'Watch'; Expected = 'pg02' }
        @{ Step = 'History'; Expected = 'größer' }, @{ Step = 'Setting'; Expected = '8388608' }, @{ Step = 'File'; Expected = '0' }
        @{ Step = 'Restart'; Expected = 'pg01' }, @{ Step = 'Query'; Expected = 'größer' }, @{ Step = 'Task'; Expected = 'Passed' }
    ) {
        $results.$Step | Should -Be $Expected -Because $results.$Step
    }
}

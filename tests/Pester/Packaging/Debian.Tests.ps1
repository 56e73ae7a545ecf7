# The agent's package for Debian and Ubuntu. The tests only unpack it, because installing it would change this machine. They are skipped
# after a build without the native agent, which creates no package.

BeforeDiscovery {
    $possible = Test-Path "$PSScriptRoot/../../../artifacts/packages/pgcluster_*.deb"
}

Describe 'The package of the agent' -Skip:(-not $possible) {
    BeforeAll {
        . "$PSScriptRoot/../Support/Common.ps1"
        $version = Split-Path (Split-Path (Get-PackedModule)) -Leaf
        $root = Join-Path $TestDrive 'root'
        dpkg-deb --extract (Get-Item "$Repository/artifacts/packages/pgcluster_${version}_*.deb") $root
    }

    It 'has a program that runs without .NET, and its man page' {
        env --ignore-environment DOTNET_ROOT=/nowhere "$root/usr/bin/pgcluster" --version | Should -Match "^$([regex]::Escape($version))"
        (Get-ChildItem "$root/usr/lib/pgcluster").Name | Should -Be 'pgcluster'
        gzip --decompress --stdout "$root/usr/share/man/man1/pgcluster.1.gz" | Should -Contain '.SH NAME'
    }

    It 'has all files in /usr, so that unpacking it replaces no link such as /lib' {
        (Get-ChildItem $root).Name | Should -Be usr
    }

    It 'has completion for <Shell>' -ForEach @(
        @{ Shell = 'bash'; File = 'bash-completion/completions/pgcluster' }
        @{ Shell = 'zsh'; File = 'zsh/vendor-completions/_pgcluster' }
        @{ Shell = 'fish'; File = 'fish/vendor_completions.d/pgcluster.fish' }
    ) {
        Get-Content "$root/usr/share/$File" | Should -Be (& "$root/usr/bin/pgcluster" completion $Shell)
        'repair', '--method', 're' | & "$root/usr/bin/pgcluster" __complete | Should -Be Rewind
    }

    It 'has units that systemd accepts' -Skip:(-not (Get-Command systemd-analyze -ErrorAction Ignore)) {
        $units = foreach ($unit in Get-ChildItem "$root/usr/lib/systemd/system") {
            (Get-Content -Raw $unit).Replace('=/usr/lib/pgcluster/', "=$root/usr/lib/pgcluster/") | Set-Content $unit
            $unit.FullName
        }

        $units.Count | Should -Be 5
        systemd-analyze verify --man=no @units 2>&1 | Where-Object { "$_" -match 'pgcluster' } | Should -BeNullOrEmpty
        $LASTEXITCODE | Should -Be 0
    }

    It 'exits with <Code> before an upgrade, on a processor with <Line>' -Skip:((id -u) -ne '0') -ForEach @(
        @{ Line = 'flags : fpu sse2 pni cx16'; Code = 1 }
        @{ Line = 'flags : fpu sse2 sse4_1 sse4_2 popcnt'; Code = 0 }
        @{ Line = 'Features : fp asimd'; Code = 0 }
    ) {
        dpkg-deb --control (Get-Item "$Repository/artifacts/packages/pgcluster_${version}_*.deb") "$TestDrive/control"
        Set-Content "$TestDrive/cpuinfo" $Line
        $said = unshare --mount sh -c "mount --bind '$TestDrive/cpuinfo' /proc/cpuinfo && '$TestDrive/control/preinst' upgrade" 2>&1
        $LASTEXITCODE | Should -Be $Code
        "$said".Contains('x86-64-v2') | Should -Be ($Code -eq 1)
    }

    It 'starts no agent before the data are mounted' {
        Get-Content "$root/usr/lib/systemd/system/pgcluster-supervise.service" |
            Should -Contain 'RequiresMountsFor=/var/lib/postgresql /var/lib/pgsql'
    }
}

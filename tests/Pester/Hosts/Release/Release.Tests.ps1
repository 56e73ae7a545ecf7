BeforeDiscovery {
    . "$PSScriptRoot/../Equipment/Bed.ps1"
    $hasRelease = Test-Path "$PSScriptRoot/../../../../artifacts/release/SHA256SUMS"
}

Describe 'The files of a release (needs ./build.sh release)' -Tag Cluster, Soak -Skip:(-not ($hasRelease -and (Test-Bed))) {
    BeforeAll {
        . "$PSScriptRoot/../../Support/Common.ps1"
        . "$PSScriptRoot/../Equipment/VersionBed.ps1"
        $release = "$Repository/artifacts/release"
        $version = Split-Path (Split-Path (Get-PackedModule)) -Leaf

        # Unlike the .NET tool, this PowerShell needs no installed .NET.
        $env:RELEASE_POWERSHELL = "$TestDrive/powershell"
        micromamba create --yes --quiet --always-copy --prefix $env:RELEASE_POWERSHELL --override-channels -c conda-forge powershell=7.6.6
        Initialize-PackageSource release trixie rpm, openssh-client
        $seen = Invoke-VersionScenario "$PSScriptRoot/Release.ps1"
    }

    It 'was built from this checkout' {
        Expand-Archive "$release/PgCluster.$version.nupkg" "$TestDrive/module"
        $packed = Split-Path (Get-PackedModule)
        foreach ($file in 'bin/PgCluster.Cmdlets.dll', 'bin/deps/PgCluster.Engine.dll', 'bin/deps/PgCluster.Hosts.dll') {
            $released = (Get-FileHash "$TestDrive/module/$file").Hash
            $released | Should -Be (Get-FileHash "$packed/$file").Hash -Because './build.sh release must follow the last commit'
        }
    }

    It 'has a checksum for every file' {
        $files = (Get-ChildItem $release -Exclude SHA256SUMS).Name
        $seen.Checksums | Sort-Object | Should -Be ($files | ForEach-Object { "${_}: OK" } | Sort-Object)
    }

    It 'has a program for <Debian> in its .deb and its .rpm' -ForEach @(
        @{ Debian = 'amd64'; Rpm = 'x86_64'; Machine = 62 }
        @{ Debian = 'arm64'; Rpm = 'aarch64'; Machine = 183 }
    ) {
        dpkg-deb --extract "$release/pgcluster_${version}_$Debian.deb" "$TestDrive/$Debian"
        $program = "$TestDrive/$Debian/usr/lib/pgcluster/pgcluster"

        # The field e_machine of the ELF header.
        (Get-Content $program -AsByteStream -TotalCount 19)[18] | Should -Be $Machine
        "$(rpm --query --package --dump "$release/pgcluster-$version-1.$Rpm.rpm")" | Should -Match (Get-FileHash $program).Hash
        $seen.Included | Should -Contain "pgcluster_${version}_$Debian.deb"
    }

    It 'lists the shipped packages in its SBOM' {
        $components = (Get-Content "$release/pgcluster-$version.cdx.json" | ConvertFrom-Json).components
        $notices = [regex]::Matches((Get-Content -Raw "$Repository/module/THIRD-PARTY-NOTICES.txt"), '(?m)^(\S+) {2,}\S+ {2,}Copyright \S')
        $names = $notices | ForEach-Object { $_.Groups[1].Value } | Sort-Object
        $components.Where({ $_.type -eq 'library' }).name | Sort-Object | Should -Be $names
    }

    It 'creates a cluster and fails over, on a workstation with only PowerShell and ssh' {
        $seen.OtherTools | Should -BeNullOrEmpty
        $seen.Failover | Should -Be 'Succeeded pg02'
    }

    It 'runs the agent of the .rpm' {
        $seen.Owner | Should -Be "pgcluster-$version-1.x86_64"
        $seen.OnRpm | Should -Be 'Succeeded pg03'
    }
}

# What is installed: the package for Install-PSResource, and the copy that a clone installs, each in a home of its own.

BeforeAll {
    . "$PSScriptRoot/../Support/Common.ps1"
    $packed = Split-Path (Get-PackedModule)
    $version = Split-Path $packed -Leaf
    $package = [IO.Path]::Combine($Repository, 'artifacts', 'packages', "PgCluster.$version.nupkg")

    # Runs a script with the caller's $place as its home directory, and with PowerShell's default module path.
    function Use-Home {
        param([Parameter(Mandatory)] [scriptblock] $Script)

        $own = @{}
        foreach ($name in 'HOME', 'XDG_DATA_HOME', 'XDG_CONFIG_HOME', 'XDG_CACHE_HOME', 'PSModulePath') {
            $own[$name] = [Environment]::GetEnvironmentVariable($name)
        }
        try {
            foreach ($name in $own.Keys) { [Environment]::SetEnvironmentVariable($name, $null) }
            $env:HOME = $place
            & $Script
        }
        finally {
            foreach ($name in $own.Keys) { [Environment]::SetEnvironmentVariable($name, $own[$name]) }
        }
    }
}

Describe 'The package of the module' -Tag Quick {
    BeforeAll {
        $archive = [IO.Compression.ZipFile]::OpenRead($package)
        $reader = [IO.StreamReader]::new($archive.GetEntry('PgCluster.nuspec').Open())
        $metadata = ([xml]$reader.ReadToEnd()).package.metadata
        $manifest = Import-PowerShellDataFile (Join-Path $packed 'PgCluster.psd1')
    }

    AfterAll {
        if ($archive) { $archive.Dispose() }
    }

    It 'has every file of the packed module, and what NuGet wants besides' {
        $files =
            @(Get-ChildItem $packed -Recurse -File | ForEach-Object { [IO.Path]::GetRelativePath($packed, $_.FullName).Replace('\', '/') })
        $expected = $files + 'PgCluster.nuspec', '_rels/.rels', '[Content_Types].xml' | Sort-Object
        $archive.Entries.FullName | Sort-Object | Should -Be $expected
        $files | Should -Contain 'LICENSE'
        $files | Should -Contain 'THIRD-PARTY-NOTICES.txt'
        $files | Should -Contain 'CHANGELOG.md'
        $files | Should -Contain 'bin/agent/pgcluster'
    }

    It 'says what the manifest says' {
        $metadata.id | Should -Be 'PgCluster'
        $metadata.version | Should -Be $manifest.ModuleVersion
        $metadata.authors | Should -Be $manifest.Author
        $metadata.description | Should -Be $manifest.Description
        $metadata.license.InnerText | Should -Be 'Apache-2.0'
        $tags = $metadata.tags.Split(' ')
        $tags | Should -Contain 'PSModule'
        foreach ($cmdlet in $manifest.CmdletsToExport) { $tags | Should -Contain "PSCmdlet_$cmdlet" }
    }

    It 'names every package that is shipped, with a license whose text is there, and no other' {
        $notices = Get-Content -Raw (Join-Path $packed 'THIRD-PARTY-NOTICES.txt')
        $rows = [regex]::Matches($notices, '(?m)^(?<name>[A-Za-z][\w.-]+) {2,}(?<license>[\w.-]+) {2,}Copyright \S')
        $rows.Count | Should -BeGreaterThan 0

        # The deps.json files of the libraries and the agent list the packages. One without a runtime assembly is not shipped.
        $lists = @(Get-ChildItem $packed -Recurse -Filter *.deps.json) +
            @(Get-Item ([IO.Path]::Combine($Repository, 'artifacts', 'bin', 'PgCluster.Agent', 'release', 'pgcluster.deps.json')))
        $shipped = foreach ($list in $lists) {
            $content = Get-Content -Raw $list | ConvertFrom-Json -AsHashtable
            foreach ($target in $content.targets.Values) {
                foreach ($entry in $target.GetEnumerator()) {
                    if ($content.libraries[$entry.Key].type -eq 'package' -and $entry.Value.runtime) { $entry.Key.Split('/')[0] }
                }
            }
        }
        $rows.ForEach({ $_.Groups['name'].Value }) | Sort-Object | Should -Be ($shipped | Sort-Object -Unique)
        foreach ($row in $rows) { $notices | Should -Match "(?m)^$([regex]::Escape($row.Groups['license'].Value))\r?\n=+\r?\n" }
    }
}

Describe 'The module, installed from its package' -Tag Cluster, Quick {
    BeforeAll {
        $place = Join-Path ([IO.Path]::GetTempPath()) "pgcluster-home-$PID"
        $feed = Join-Path $place 'packages'
        $null = New-Item $feed -ItemType Directory -Force
        Copy-Item $package $feed
    }

    AfterAll {
        if ($place) { Remove-Item $place -Recurse -Force -ErrorAction Ignore }
    }

    It 'makes a playground and moves its primary' {
        $typed = @"
            Register-PSResourceRepository -Name local -Uri '$feed' -Trusted
            Install-PSResource -Name PgCluster -Repository local
            Import-Module PgCluster
            `$agent = Join-Path (Get-Module PgCluster).ModuleBase bin/agent/pgcluster

            # Other tools that make or unpack such packages lose the execute bits.
            chmod a-x `$agent
            `$playground = New-PgPlayground install$PID -Nodes 2
            try {
                `$null = `$playground | Connect-PgCluster
                `$report = Invoke-PgFailover -Confirm:`$false
            }
            finally {
                Remove-PgPlayground install$PID -Confirm:`$false
            }

            @{ Agent = `$agent; Version = & `$agent --version; Outcome = "`$(`$report.Outcome)"; From = `$report.OldPrimary; To = `$report.NewPrimary } |
                ConvertTo-Json
"@
        $result = Use-Home { Invoke-Fresh $typed } | ConvertFrom-Json
        $result.Agent | Should -Be ([IO.Path]::Combine($place, '.local', 'share', 'powershell', 'Modules', 'PgCluster', $version, 'bin', 'agent', 'pgcluster'))
        $result.Version | Should -Match "^$([regex]::Escape($version))"
        $result.Outcome | Should -Be 'Succeeded'
        $result.From, $result.To | Should -Be 'pg01', 'pg02'
    }
}

Describe 'The module, installed from a clone' -Tag Quick {
    BeforeAll {
        $place = Join-Path ([IO.Path]::GetTempPath()) "pgcluster clone $PID"
        $null = New-Item $place -ItemType Directory -Force
        $context = & "$PSScriptRoot/../Support/New-LoadContext.ps1" build
        $build = $context.LoadFromAssemblyPath([IO.Path]::Combine($Repository, 'artifacts', 'bin', 'Build', 'release', 'pgcluster-build.dll'))
        $installer = $build.GetType('PgCluster.Build.Installer', $true)
    }

    AfterAll {
        if ($place) { Remove-Item $place -Recurse -Force -ErrorAction Ignore }
    }

    It 'is found by its name, and replaces an older copy of its version as a whole' {
        $folder = Use-Home { $installer::Install($packed, 'user') }
        $folder | Should -Be ([IO.Path]::Combine($place, '.local', 'share', 'powershell', 'Modules', 'PgCluster', $version))
        Use-Home { Invoke-Fresh 'Import-Module PgCluster; (Get-Module PgCluster).ModuleBase' } | Should -Be $folder

        Set-Content (Join-Path $folder 'left-over.txt') 'of an older copy'
        Use-Home { $installer::Install($packed, 'user') } | Should -Be $folder
        $files = { param($Root) Get-ChildItem $Root -Recurse -File | ForEach-Object { [IO.Path]::GetRelativePath($Root, $_.FullName) } |
            Sort-Object }
        & $files $folder | Should -Be (& $files $packed)
        Get-ChildItem ([IO.Path]::Combine($place, '.local', 'share', 'powershell')) -Force | ForEach-Object Name | Should -Be 'Modules'
    }

    It 'refuses a scope that it does not know' {
        { $installer::Install($packed, 'machine') } | Should -Throw '*--scope is user or all*'
    }
}

Describe 'The man page' -Tag Quick {
    It 'has every command of the program' {
        $help = & ([IO.Path]::Combine($packed, 'bin', 'agent', 'pgcluster')) --help | Out-String
        $commands = [regex]::Matches($help.Substring($help.IndexOf('Commands:')), '(?m)^  ([a-z]+) ').ForEach({ $_.Groups[1].Value })
        $commands.Count | Should -BeGreaterThan 20
        $page = Get-Content -Raw ([IO.Path]::Combine($Repository, 'packaging', 'man', 'pgcluster.1'))
        $described = [regex]::Matches($page, '(?m)^\.TP\r?\n\.\w+ (.+)$').ForEach({ $_.Groups[1].Value }) -join "`n"
        foreach ($command in $commands) { $described | Should -Match "\b$command\b" }
    }
}

#!/usr/bin/env pwsh
#Requires -Version 7.6

<#
.SYNOPSIS
    Builds, tests, packs and demonstrates PgCluster.
.DESCRIPTION
    For machines that have PowerShell, the .NET 11 SDK and, for Test and Demo, the servers; ./build.sh installs what a Debian or Ubuntu machine
    lacks of these. The tasks themselves are in build/.
.EXAMPLE
    ./build.ps1 Pack

    Leaves the module in artifacts/module/PgCluster/<version>, and its packages in artifacts/packages.
.EXAMPLE
    ./build.ps1 Test Failover

    Runs the tests of the directories named Failover, in every suite.
#>
[CmdletBinding()]
param(
    # Build: everything. Test: the unit tests and a tour of a cluster. Demo: a cluster, and a failover under writers. Install: the module for this user. Pack: the packages. Release: all files of a release. Clean: removes what was built.
    [Parameter(Position = 0)]
    [ValidateSet('Build', 'Test', 'Demo', 'Install', 'Pack', 'Release', 'Clean')]
    [string] $Task = 'Build',

    # Demo ends with one JSON object on standard output; everything else goes to standard error.
    [switch] $Json,

    # Options of the task, as ./build.sh has them.
    [Parameter(ValueFromRemainingArguments)]
    [string[]] $Options
)

$ErrorActionPreference = 'Stop'
$PSNativeCommandUseErrorActionPreference = $false
Set-Location -LiteralPath $PSScriptRoot

if ($Task -eq 'Clean') {
    Remove-Item -LiteralPath artifacts -Recurse -Force -ErrorAction Ignore
    exit 0
}

if (-not (Get-Command -Name dotnet -CommandType Application -ErrorAction Ignore)) {
    [Console]::Error.WriteLine('build.ps1: the .NET 11 SDK is missing: there is no dotnet on the PATH.')
    exit 1
}

# Without analyzers, and leaving no compiler behind: the tasks start one with their own settings.
$said = dotnet build build/Build.csproj -c Release -v quiet -nodeReuse:false -p:UseSharedCompilation=false -p:IsImplicitlyTriggeredBuild=true -p:OptimizeImplicitlyTriggeredBuild=true
if ($LASTEXITCODE -ne 0) {
    $said | ForEach-Object { [Console]::Error.WriteLine($_) }
    exit $LASTEXITCODE
}

# Installed as a .NET tool, PowerShell runs in a process of dotnet's.
$own = [Environment]::ProcessPath
$command = @(
    'dotnet', [IO.Path]::Combine($PSScriptRoot, 'artifacts', 'bin', 'Build', 'release', 'pgcluster-build.dll')
    $Task.ToLowerInvariant()
    $Options
    '--pwsh', $([IO.Path]::GetFileNameWithoutExtension($own) -eq 'dotnet' ? (Join-Path $PSHOME 'pwsh.dll') : $own)
    if ($Json) { '--json' }
) | Where-Object { $_ }

if ($IsWindows) {
    $program, $arguments = $command
    & $program @arguments
    exit $LASTEXITCODE
}

# Becomes the other program, so that a signal meant for the task reaches the task.
Switch-Process -WithCommand $command

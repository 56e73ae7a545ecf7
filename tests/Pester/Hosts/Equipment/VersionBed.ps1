# For the Pester files of the scenarios that use Versions.ps1.

. "$PSScriptRoot/Bed.ps1"

function Invoke-VersionScenario([string] $Script) {
    $output = bash "$PSScriptRoot/next-version.sh" 2>&1
    if ($LASTEXITCODE) {
        throw ($output | Select-Object -Last 30 | Out-String)
    }
    $env:BED_RELEASE = 'trixie'
    try {
        Invoke-Scenario $Script
    }
    finally {
        $env:BED_RELEASE = $null
    }
}

# See package-source.sh.
function Initialize-PackageSource([string] $Name, [string] $Suites, [string[]] $Packages) {
    $output = bash "$PSScriptRoot/package-source.sh" $Name $Suites @Packages 2>&1
    if ($LASTEXITCODE) {
        throw ($output | Select-Object -Last 30 | Out-String)
    }
}

function Assert-Aftermath($Seen) {
    Assert-Task $Seen.Purge
    Assert-Task $Seen.Reboot
    $Seen.Packages | Should -Be (@(1..3 | ForEach-Object { "pg0${_}: postgresql-18 postgresql-18-cron" }) + 'pg04: postgresql-18')
    $Seen.Versions | Should -Be 'pg01: 18', 'pg02: 18', 'pg03: 18', 'pg04: 18'
    $Seen.Rows | Should -Be 100
    $Seen.Drift | Should -BeNullOrEmpty
    $Seen.Problems -match ' Failed: |PurgeKeepsData|NoSecondStarter' | Should -BeNullOrEmpty
}

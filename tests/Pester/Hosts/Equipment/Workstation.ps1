# Runs a scenario on the workstation of bed.sh, and writes what it has recorded in $seen as JSON.
#
# The scenario is dot-sourced. A script block that it passes to a function can see that function's variables, so a new variable in a
# function must not have the name of one that a scenario uses.
param([string] $Scenario, [string] $Report)

. "$PSScriptRoot/../../Support/Common.ps1"
Import-Module (Get-PackedModule)
$PSNativeCommandUseErrorActionPreference = $true
$PSDefaultParameterValues['Wait-Until:BudgetSec'] = 120
$DebianPackage = Get-Item "$(Split-Path (Get-PackedModule))/bin/packages/*.deb"

# Runs the code blocks of a page: PowerShell here, the shell on pg01 to pg03. Dot-source it to keep the page's variables.
function Invoke-Page([string] $Text) {
    foreach ($block in [regex]::Matches($Text, '(?ms)^```(powershell|sh)\n(.*?)^```')) {
        if ($block.Groups[1].Value -eq 'sh') {
            'pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ "set -e; export DEBIAN_FRONTEND=noninteractive; $($block.Groups[2].Value)" }
        }
        else {
            . ([scriptblock]::Create($block.Groups[2].Value)) | ForEach-Object { ($_ | Out-String -Width 200).Trim() }
        }
    }
}

# The checks that do not pass, without the defects of Debian's etcd and PgBouncer that no setting avoids.
function Get-Problem {
    @(
        Test-PgCluster -Detailed -Skip BackupConfigured |
            Where-Object Status -NE Passed |
            Where-Object Evidence -NotMatch 'CVE-2026-(33343|145683)' |
            ForEach-Object { "$($_.Name) $($_.Status): $($_.Evidence)" }
    )
}

function Test-Healthy {
    try {
        (Test-PgCluster -ErrorAction Stop) -and -not (Get-PgCluster).SuspendedNodes
    }
    catch {
        $false
    }
}

function Wait-Healthy {
    try {
        Wait-Until { Test-Healthy } 'every check to pass'
    }
    catch {
        throw "${_}: $((Get-Problem) -join '; ')"
    }
    $null = Wait-PgClusterNode -Timeout 2m
}

function Move-Primary([string] $Name) {
    if ((Get-PgCluster).Primary -ne $Name) {
        $null = Invoke-PgFailover $Name -Confirm:$false
        Wait-Healthy
    }
}

function Get-BootId([string] $Name) {
    $PSNativeCommandUseErrorActionPreference = $false
    ssh -o ConnectTimeout=1 $Name cat /proc/sys/kernel/random/boot_id 2>$null
}

function Restart-BedHost([string] $Name) {
    $before = Get-BootId $Name
    ssh $Name 'systemd-run --quiet --on-active=100ms --timer-property=AccuracySec=1ms systemctl reboot'
    Wait-Until { (Get-BootId $Name) -notin $before, $null } "$Name to boot again"
}

# A cluster that is being adopted has no session yet.
function Get-HistoryIfConnected {
    if (Get-PgClusterSession) {
        Get-PgClusterHistory
    }
}

# Runs an action while a client writes through each URI. Returns the errors, lost commits and longest wait of each client, and the
# history meanwhile.
function Measure-Client([Collections.IDictionary] $Uris, [scriptblock] $Action, [scriptblock] $Until = { Wait-Healthy }) {
    $id = [guid]::NewGuid().ToString('n')
    $known = (Get-HistoryIfConnected).Id
    $anyUri = @($Uris.Values)[0]
    psql -Xqc 'SET LOCAL client_min_messages = warning; CREATE TABLE IF NOT EXISTS writes (writer text, id int)' $anyUri
    $writers = [ordered]@{}
    foreach ($client in $Uris.Keys) {
        $writerArguments = "$PSScriptRoot/writer.py", $Uris[$client], "$id-$client"
        $start = [Diagnostics.ProcessStartInfo]::new('/usr/bin/python3', [string[]]$writerArguments)
        $start.RedirectStandardInput = $start.RedirectStandardOutput = $true
        $writers[$client] = [Diagnostics.Process]::Start($start)
        $null = $writers[$client].StandardOutput.ReadLine()
    }

    $null = & $Action
    & $Until
    $clients = foreach ($client in $writers.Keys) {
        $writers[$client].StandardInput.Close()
        $log = $writers[$client].StandardOutput.ReadToEnd() | ConvertFrom-Json
        $storedIds = psql -XAtc "SELECT id FROM writes WHERE writer = '$id-$client'" $anyUri
        $stored = [Collections.Generic.HashSet[long]]::new([long[]]$storedIds)

        # The index of the commit that ended the longest wait.
        $times = $log.Times + [DateTimeOffset]::UtcNow.ToUnixTimeMilliseconds() / 1000
        $resumed = 1
        for ($commit = 2; $commit -lt $log.Times.Count; $commit++) {
            if ($times[$commit] - $times[$commit - 1] -gt $times[$resumed] - $times[$resumed - 1]) {
                $resumed = $commit
            }
        }

        [pscustomobject]@{
            Name       = $client
            Errors     = @($log.Errors | Select-Object -Unique)
            Lost       = @([Linq.Enumerable]::Except([long[]]$log.Ids, $stored)).Count
            GapSeconds = $times[$resumed] - $times[$resumed - 1]
            ResumedAt  = $times[$resumed]
        }
    }

    $history = Get-HistoryIfConnected | Where-Object Id -NotIn $known
    [pscustomobject]@{ Clients = @($clients); History = @($history | ForEach-Object { "$($_.Kind) $($_.Outcome): $($_.Why) $($_.Error)" }) }
}

# The URI with one pooler alone, for each of the three.
function Split-Uri([string] $Uri) {
    $uris = [ordered]@{}
    1..3 | ForEach-Object { $uris["pg0$_"] = $Uri -replace '(10\.0\.0\.1\d:6432,?)+', "10.0.0.1${_}:6432" }
    $uris
}

# Reboots each host in turn under clients. A host is the primary's when it reboots, if -AsPrimary says so.
function Measure-Reboot([string[]] $Names, [string] $Uri, [switch] $AsPrimary) {
    foreach ($name in $Names) {
        if ($AsPrimary) {
            Move-Primary $name
        }
        $wasPrimary = (Get-PgCluster).Primary -eq $name
        $run = Measure-Client (Split-Uri $Uri) { Restart-BedHost $name }
        $journal = 'journalctl --quiet --unit pgcluster-supervise'
        $sinceStop = "$journal --boot -1 --output cat | " + 'sed -n "/^Stopping/,\$p"'
        $run | Add-Member -PassThru -NotePropertyMembers @{
            Host       = $name
            WasPrimary = $wasPrimary
            Journal    = @(ssh $name "$sinceStop; $journal --boot --output cat")
        }
    }
}

. "$PSScriptRoot/Tasks.ps1"
$seen = [ordered]@{}
try {
    . $Scenario
}
finally {
    $seen | ConvertTo-Json -Depth 6 | Set-Content $Report
}

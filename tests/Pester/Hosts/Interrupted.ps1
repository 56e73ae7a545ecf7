# New-PgCluster is killed in each of its steps in turn, and then runs to its end.

$command = (Get-Help New-PgCluster).Examples.Example[0].Code

# Returns the step that a run had finished last when it was killed, that many milliseconds after the step before it.
function Stop-Setup([string] $After, [int] $Milliseconds) {
    $script = "Import-Module '$(Get-PackedModule)'; $command -Verbose"
    $start = [Diagnostics.ProcessStartInfo]::new($Pwsh[0], [string[]](@($Pwsh | Select-Object -Skip 1) + '-NoProfile', '-NonInteractive', '-Command', $script))
    $start.RedirectStandardOutput = $true
    $process = [Diagnostics.Process]::Start($start)
    do { $line = $process.StandardOutput.ReadLine() } until ($null -eq $line -or $line -match "VERBOSE: $After")
    Start-Sleep -Milliseconds $Milliseconds
    $process.Kill($true)
    $process.WaitForExit()
    $line ?? "the run ended before $After"
}

bed boot pg01 pg02 pg03
$moments = ('Create', 30), ('folder', 200), ('folder', 8000), ('install', 250), ('files', 900), ('services', 1500), ('services', 1500), ('initialize', 100), ('role', 0)
$seen.Kills = foreach ($moment in $moments) { Stop-Setup @moment }
$secrets = (Get-FileHash shop/pgpass, shop/cluster.toml, shop/*-ca/ca.key).Hash

$shop = & ([scriptblock]::Create($command))
$login = psql -XAtc 'CREATE TABLE kept AS SELECT 1' -c 'SELECT current_user, current_database(), count(*) FROM kept' $shop.ConnectionString
$again = & ([scriptblock]::Create($command))
$seen.Outcomes = "$($shop.Report.Outcome)", "$($again.Report.Outcome)"
$seen.Login = $login[-1]
$seen.Kept = psql -XAtc 'SELECT count(*) FROM kept' $again.ConnectionString
$seen.SameSecrets = "$secrets" -eq "$((Get-FileHash shop/pgpass, shop/cluster.toml, shop/*-ca/ca.key).Hash)"
$seen.Problems = Get-Problem
$seen.Unfinished = @('pg01', 'pg02', 'pg03' | ForEach-Object { ssh $_ 'dpkg --audit; systemctl --failed --no-legend; pgcluster host setup --dry-run --json' | Out-String } |
        Where-Object { $_ -notmatch '^\{' -or ($_ | ConvertFrom-Json).steps })
$seen.OtherArguments = "$(Get-ErrorOf { New-PgCluster shop -Node pg01, pg02, pg03 -AllowFrom 10.1.0.0/24 })"

# Invoke-PgQuery, Get-PgActivity and Stop-PgActivity on a cluster with TLS.

BeforeAll {
    . "$PSScriptRoot/../Support/Common.ps1"
    . "$PSScriptRoot/../Support/Incidents.ps1"
    $module = Import-Module (Get-PackedModule) -PassThru
    $WarningPreference, $ConfirmPreference = 'SilentlyContinue', 'None'
    $playground = New-PgPlayground "queries$PID" -EtcdMembers 1 -TimeoutSec 300 -Tls
    $null = $playground | Connect-PgCluster
    $env:PGPASSFILE, $env:PGUSER, $env:PGDATABASE = $playground.PasswordFile, 'postgres', 'app'
    Invoke-PgQuery 'CREATE TABLE ledger (id int); ALTER TABLE ledger OWNER TO app'
}

AfterAll {
    $env:PGPASSFILE = $env:PGUSER = $env:PGDATABASE = $null
    if ($playground) { $playground | Remove-PgPlayground }
}

Describe 'Invoke-PgQuery' -Tag Cluster {
    It 'returns rows that select their nodes' {
        $rows = Get-PgClusterNode | Invoke-PgQuery "SELECT pg_is_in_recovery() AS standby, 'x' AS node, 'y' AS name, 1 AS a, 2 AS a"
        ($rows | Where-Object standby | Get-PgClusterNode).Role | Should -Be Standby, Standby
        $rows[0].PSObject.Properties.Name | Should -Be Node, standby, node1, name, a, a1, Cluster
    }

    It 'runs a file, and names the cluster in an error' {
        foreach ($encoding in 'utf8', 'utf8BOM', 'unicode') {
            Set-Content "$TestDrive/a.sql" "-- A comment.`r`nSELECT 'café' AS word;`r`n" -Encoding $encoding
            (Invoke-PgQuery -File "$TestDrive/a.sql").word | Should -Be 'café'
        }

        Set-Content "$TestDrive/a.sql" "SELECT 'café'" -Encoding latin1
        { Invoke-PgQuery -File "$TestDrive/a.sql" } | Should -Throw '*not UTF-8*'
        { Invoke-PgQuery "SELECT 'a`nb';`n-- A comment.`nSELECT`n1/0" } | Should -Throw '*at line 4 failed*'
        { Invoke-PgQuery 'SELECT 1/0' } | Should -Throw "*$($playground.Name)/pg01*"
    }

    It 'converts <Sql>' -ForEach @(
        @{ Sql = '1::bigint'; Value = 1L }, @{ Sql = '1.50'; Value = 1.50d }, @{ Sql = '1e40'; Value = '1' + '0' * 40 }
        @{ Sql = "'-Infinity'::float8"; Value = [double]::NegativeInfinity }, @{ Sql = "'infinity'::timestamp"; Value = 'infinity' }
        @{ Sql = "'2026-01-02 03:04:05.5+02'::timestamptz"; Value = [DateTimeOffset]'2026-01-02T01:04:05.5Z' }
        @{ Sql = "'0044-03-15 BC'::date"; Value = '0044-03-15 BC' }, @{ Sql = "'1 day -01:00'::interval"; Value = [timespan]'23:00' }
        @{ Sql = "'1 month'::interval"; Value = '1 mon' }, @{ Sql = "'ledger'::regclass"; Value = 'ledger' }
        @{ Sql = "ARRAY['a,""\', NULL, 'NULL', '']"; Value = 'a,"\', $null, 'NULL', '' }, @{ Sql = 'ARRAY[[1], [2]]'; Value = '{{1},{2}}' }
    ) {
        $actual = (Invoke-PgQuery "SELECT $Sql AS v").v
        $actual | Should -Be $Value
        $actual.GetType() | Should -Be $Value.GetType()
    }

    It 'sends parameters as data' {
        $text = "'; DROP TABLE ledger; -- ü€"
        (Invoke-PgQuery 'SELECT $1 AS a, $2 + 1 AS b, $3::int AS c' $text, 41, $null).ForEach{ $_.a, $_.b, $_.c } |
            Should -Be $text, 42, $null
        (Invoke-PgQuery 'SELECT unnest(@list::text[]) AS v WHERE now() > @time' @{
            list = 'a"', 'b\'
            time = (Get-Date).AddHours(-1)
        }).v | Should -Be 'a"', 'b\'
    }

    It 'refuses a parameter without a value before any statement runs' {
        Invoke-PgQuery 'CREATE TABLE customer AS SELECT generate_series(1, 100) AS id'
        { Invoke-PgQuery 'DELETE FROM customer WHERE id = @id' @{ customerId = 5 } } | Should -Throw -ErrorId 'InvalidArgument,*'
        { Invoke-PgQuery 'BEGIN; DELETE FROM customer; COMMIT; SELECT @id' } | Should -Throw -ErrorId 'InvalidArgument,*'
        (Invoke-PgQuery 'SELECT count(*) AS n FROM customer').n | Should -Be 100
    }

    It 'runs several statements in one transaction, each with its own parameters' {
        Invoke-PgQuery 'CREATE FUNCTION twice(int) RETURNS int BEGIN ATOMIC SELECT 0; SELECT CASE WHEN true THEN 2 * $1 END; END'
        (Invoke-PgQuery 'LOCK ledger; SELECT twice($2) AS v; SELECT $1 AS v' 1, 2).v | Should -Be 4, 1
        { Invoke-PgQuery 'INSERT INTO ledger VALUES (1); SELECT 1/0' } | Should -Throw '*division*'
        { Invoke-PgQuery 'BEGIN; INSERT INTO ledger VALUES (1)' } | Should -Throw '*transaction open*'
        (Invoke-PgQuery 'SELECT count(*) AS n FROM ledger WHERE $1::int IS NULL' $null).n | Should -Be 0
        "$(Invoke-PgQuery 'DELETE FROM ledger' -Verbose 4>&1)" | Should -Match 'rows affected: 0'
    }

    It 'completes <_> although a later command stops the pipeline' -ForEach @(
        'INSERT INTO kept VALUES (1) RETURNING id; SELECT pg_sleep(0.3); INSERT INTO kept SELECT generate_series(2, 20000)'
        'INSERT INTO kept SELECT generate_series(1, 19999) RETURNING id; SELECT pg_sleep(0.3); INSERT INTO kept VALUES (0)'
        'WITH late AS (INSERT INTO kept SELECT generate_series(1, 20000)) SELECT g AS id FROM generate_series(1, 200000) g'
    ) {
        Invoke-PgQuery 'DROP TABLE IF EXISTS kept; CREATE TABLE kept (id int)'
        (Invoke-PgQuery $_ | Select-Object -First 1).id | Should -Be 1
        (Invoke-PgQuery 'SELECT count(*) AS n FROM kept').n | Should -Be 20000
    }

    It 'returns no row of a transaction that fails, or reports the failure after a later command stopped the pipeline' {
        { Invoke-PgQuery 'INSERT INTO kept VALUES (-1) RETURNING id; SELECT pg_sleep(0.3); SELECT 1/0' | Select-Object -First 1 } | Should -Throw '*division*'
        (Invoke-PgQuery 'BEGIN; SELECT 1 AS id; COMMIT; SELECT 1/0' -ErrorAction SilentlyContinue).id | Should -Be 1
        $null = Invoke-PgQuery 'SELECT generate_series(1, 5000); SELECT pg_sleep(0.3); SELECT 1/0' -WarningVariable warnings |
            Select-Object -First 1
        "$warnings" | Should -Match 'division'
    }

    It 'names the nodes that it skips after a later command stopped the pipeline' {
        $null = Invoke-PgQuery 'SELECT 1' -Node * -WarningVariable warnings | Select-Object -First 1
        "$warnings" | Should -Match "Skipped.*'pg02'.*Skipped.*'pg03'"
    }

    It 'is cancelled by Ctrl+C with <_>' -ForEach 'ForEach-Object { Start-Sleep -Milliseconds 1 }', 'Select-Object -First 1' {
        $sql = "INSERT INTO kept VALUES (-2); SELECT generate_series(1, 1e12) AS endless"
        $shell = [powershell]::Create().AddScript("Import-Module '$(Get-PackedModule)'; Invoke-PgQuery '$sql' -ConfigFile '$($playground.ConfigFile)' | $_")

        # The pattern is split, so that this query does not find itself.
        function Get-Running { Invoke-PgQuery "SELECT pid FROM pg_stat_activity WHERE query LIKE '%AS end' || 'less' AND now() - query_start > '1 s'" }
        try {
            $null = $shell.BeginInvoke()
            Wait-Until { Get-Running } 'the statement to run'
            $shell.BeginStop($null, $null).AsyncWaitHandle.WaitOne(20000) | Should -BeTrue
            Wait-Until { -not (Get-Running) } 'the statement to stop'
            Invoke-PgQuery 'SELECT FROM kept WHERE id = -2' | Should -BeNullOrEmpty
        }
        finally {
            Get-Running | ForEach-Object { $null = Invoke-PgQuery 'SELECT pg_terminate_backend($1)' $_.pid }
            $shell.Dispose()
        }
    }

    It 'refuses a list in <_>' -ForEach @(
        'name NOT IN (@keep)', 'name <> @keep', 'name NOT LIKE @keep', 'name <> ALL(ARRAY[@keep])', 'lower(name) <> lower(@keep)',
            'id IN (@keep)'
    ) {
        Invoke-PgQuery "DROP TABLE IF EXISTS u; CREATE TABLE u (id, name) AS VALUES (1, 'ann'), (2, 'bob'), (3, 'cy')"
        foreach ($keep in ('ann', 'bob'), @('ann'), @()) {
            { Invoke-PgQuery "DELETE FROM u WHERE id = 3; DELETE FROM u WHERE $_" @{ keep = $keep } } | Should -Throw '*<> ALL(@keep)*'
        }

        (Invoke-PgQuery 'SELECT count(*) AS n FROM u').n | Should -Be 3
    }

    It 'passes a list as an array, also to a table of the same call' {
        (Invoke-PgQuery 'SELECT name FROM u WHERE id > @id AND name <> ALL(@keep) AND id = ANY(@ids)' @{
            id   = 0
            keep = 'ann', 'bob'
            ids  = 1..3
        }).name | Should -Be cy
        $statements = 'CREATE TEMP TABLE t (v int[]); PREPARE p AS SELECT 1; INSERT INTO t VALUES (@v); SELECT v FROM t WHERE v = @v'
        (Invoke-PgQuery $statements @{ v = 1, 2 }).v | Should -Be 1, 2
    }

    It 'checks a list without an operator of the search_path' {
        Invoke-PgQuery @'
CREATE SCHEMA hooked;
CREATE FUNCTION hooked.refuse(oid, oid) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RAISE ''the trap ran''; END';
CREATE OPERATOR hooked.= (LEFTARG = oid, RIGHTARG = oid, FUNCTION = hooked.refuse)
'@
        (Invoke-PgQuery 'SET search_path = hooked, pg_catalog; SELECT cardinality(@x::int[]) AS n' @{ x = 1, 2 }).n | Should -Be 2
    }

    It 'names a value that is the result of a command without output' {
        { Invoke-PgQuery 'SELECT 1 <> ALL(@keep)' @{ keep = 1..3 | Where-Object { $_ -gt 5 } } } | Should -Throw '@keep*@(...)*'
    }

    It 'reports a value that the SQL does not use' {
        { Invoke-PgQuery 'DELETE FROM u WHERE name NOT IN ($1)' ann, bob } | Should -Throw '*$2*does not use*'
        { Invoke-PgQuery "DELETE FROM u WHERE name <> '@keep'" @{ keep = 'ann' } } | Should -Throw '*in quotes*'
        { Invoke-PgQuery 'DELETE FROM u' @{ id = 1 } -WarningAction Stop 3>$null } | Should -Throw '*does not use the value of @id*'
        (Invoke-PgQuery 'SELECT count(*) AS n FROM u' $null).n | Should -Be 3
    }

    It 'warns of a value that PowerShell has converted' {
        $null = Invoke-PgQuery 'SELECT @zip, @version, @n' @{ zip = 01067; version = 1.10; n = 5 } -WarningVariable named
        $null = Invoke-PgQuery 'SELECT $1, $2' 30s, 5 -WarningVariable listed
        $null = Invoke-PgQuery 'SELECT $1' 007 -WarningVariable single
        @($named; $listed; $single) -replace '.* passes (\S+) .*', '$1' | Sort-Object | Should -Be '007', '01067', '1.10', '30s'
    }

    It 'limits the duration of a statement' {
        Invoke-PgQuery 'VACUUM ledger; -- alone' -Timeout 1m
        { Invoke-PgQuery 'SELECT pg_sleep($1)' 600 -Timeout 1 } | Should -Throw '*statement timeout*'
    }

    It 'never uses the login of the agents' {
        $env:PGPASSFILE = "$TestDrive/none"
        try { { Invoke-PgQuery 'SELECT 1' } | Should -Throw '*password*' } finally { $env:PGPASSFILE = $playground.PasswordFile }
        Invoke-PgQuery "CREATE ROLE analyst LOGIN PASSWORD 'it''s; secret'"
        $login = [pscredential]::new('analyst', [Net.NetworkCredential]::new('', "it's; secret").SecurePassword)
        (Invoke-PgQuery 'SELECT user AS who' -Credential $login).who | Should -Be analyst
    }

    It 'continues after an error on one node' {
        $rows = Invoke-PgQuery 'SELECT pg_current_wal_lsn() AS lsn' -Node * -ErrorAction SilentlyContinue -ErrorVariable failures
        $rows.lsn | Should -BeOfType PgCluster.Lsn
        $failures.TargetObject | Should -Be pg02, pg03
    }
}

Describe 'Sessions' -Tag Cluster {
    BeforeAll {
        function Wait-Activity([string] $Query) {
            Wait-Until { Get-PgActivity | Where-Object Query -Like $Query } $Query

            # That listing may have read the pooler before the transaction began.
            Get-PgActivity | Where-Object Query -Like $Query
        }
    }

    AfterEach { Stop-Client }

    It 'show the client behind the pooler' {
        $client = Start-Client "BEGIN; SELECT 'pooled';"
        $session = Wait-Activity '*pooled*'
        $session.Pooler | Should -Be app
        ss -Htnp "sport = :$($session.ClientPort)" | Out-String | Should -Match "pid=$($client.Id),"
        $session | Out-String -Width 200 | Should -Match "pg01 +$($session.Pid) .*pooled"
    }

    It 'are not terminated in a later transaction, except with -Force' {
        $client = Start-Client "BEGIN; SELECT 'first';"
        $session = Wait-Activity '*first*'
        { $session | Stop-PgActivity -Cancel } | Should -Throw '*no statement to cancel*'
        $client.StandardInput.WriteLine("COMMIT AND CHAIN; SELECT 'second';")
        $null = Wait-Activity '*second*'
        { $session | Stop-PgActivity } | Should -Throw '*since it was listed*'
        ($session | ConvertTo-Csv | ConvertFrom-Csv | Stop-PgActivity -Force).Outcome | Should -Be Succeeded
        (Get-PgActivity).Pid | Should -Not -Contain $session.Pid
    }

    It 'keep their connection after a cancellation on a standby, by the command line' {
        $null = Start-Client 'SELECT pg_sleep(600);' $playground.Servers[1].Uri
        $session = Wait-Activity '*pg_sleep*'
        $program = Join-Path $module.ModuleBase 'bin/agent/pgcluster'
        $null = & $program activity stop "pg02:$($session.Pid)" --cancel --yes -c $playground.ConfigFile 2>&1
        (& $program activity --json -c $playground.ConfigFile | ConvertFrom-Json | Where-Object pid -EQ $session.Pid).state |
            Should -Be idle
    }

    It 'are stopped by the check that names their table' {
        $null = Start-Client 'BEGIN; LOCK ledger;'
        $blocker = Wait-Activity 'LOCK*'
        $null = Start-Client 'TABLE ledger;'
        Wait-Until { ($script:check = Test-PgCluster ClientWaits -Detailed).Evidence -like '*relation public.ledger' } 'the check to name the table'
        ($check | Stop-PgActivity).Outcome | Should -Be Succeeded
        (Get-PgActivity).Pid | Should -Not -Contain $blocker.Pid
    }

    It 'are listed although a query is not valid UTF-8' {
        Invoke-PgQuery "CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0"
        $null = Start-Client "SELECT 'café';" "host=127.0.0.1 port=$((Get-PgClusterNode pg01).Port) dbname=latin client_encoding=UTF8"
        (Wait-Activity '*caf*').Database | Should -Be latin
    }
}

Describe 'A credential of another CA' -Tag Cluster {
    BeforeAll {
        $null = New-PgClusterCertificate $playground.ConfigFile "$TestDrive/other" -Name pg01
        foreach ($section in 'TLS', 'ETCD') {
            Set-Item "env:PGCLUSTER_${section}_CERT_FILE" "$TestDrive/other/pg01/host.pem"
            Set-Item "env:PGCLUSTER_${section}_KEY_FILE" "$TestDrive/other/pg01/host.key"
        }

        # A refusal takes a TLS handshake with every member of etcd. On a busy machine, that would count as silence.
        $env:PGCLUSTER_FAILOVER_HEALTH_CHECK_TIMEOUT = '10s'
    }

    AfterAll { Remove-Item env:PGCLUSTER_*_CERT_FILE, env:PGCLUSTER_*_KEY_FILE, env:PGCLUSTER_FAILOVER_HEALTH_CHECK_TIMEOUT }

    It 'fails every query of a cluster' {
        $queries = (Get-Command -Module PgCluster -Verb Get).Where{ $_.Parameters.ContainsKey('Cluster') -and $_.Noun -ne 'PgLostWrite' }
        $queries.Count | Should -BeGreaterThan 10
        $queries.Where{ try { $null = & $_ -ConfigFile $playground.ConfigFile; $true } catch { $false } }.Name | Should -BeNullOrEmpty
        "$(& "$($module.ModuleBase)/bin/agent/pgcluster" nodes -c $playground.ConfigFile 2>&1)" | Should -Match revoked
        $LASTEXITCODE | Should -Be 1
    }
}

Describe 'Invoke-PgQuery without etcd' -Tag Cluster {
    It 'warns that a database move is unknown, unless the session has learned that there is none' {
        $null = Get-PgClusterNode
        Stop-Process -Id ($playground.Processes | Where-Object Name -Like 'etcd*').Pid
        $null = Invoke-PgQuery 'SELECT 1' -Node pg02 -ConfigFile $playground.ConfigFile -WarningVariable inNewSession
        $null = Invoke-PgQuery 'SELECT 1' -Node pg02 -WarningVariable inOldSession
        "$inNewSession" | Should -Match 'unknown whether a database move has replaced the database app'
        $inOldSession | Should -BeNullOrEmpty
    }
}

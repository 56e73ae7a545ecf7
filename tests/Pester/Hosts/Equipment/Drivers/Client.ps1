# Client.ps1 LIBRARIES CONNECTION_STRING NAME STATE...: the Npgsql client of Drivers.ps1.
$libraries, $connectionString, $name, $states = $args

# Npgsql needs a newer System.Diagnostics.DiagnosticSource than the one in PowerShell's own context.
$context = [Runtime.Loader.AssemblyLoadContext]::new('driver')
foreach ($library in Get-ChildItem "$libraries/*" -Include Npgsql.dll, Microsoft.Extensions.*.dll, System.*.dll) {
    $null = $context.LoadFromAssemblyPath($library.FullName)
}

$connectionType = $context.LoadFromAssemblyName('Npgsql').GetType('Npgsql.NpgsqlConnection', $true)
$states | ForEach-Object -Parallel {
    function Invoke-Statement([string] $Sql) {
        $command = $connection.CreateCommand()
        $command.CommandText = $Sql
        $null = $command.ExecuteNonQuery()
    }

    $state = $_
    $connection = ($using:connectionType)::new($using:connectionString)
    for ($row = 1; ; $row++) {
        try {
            if ($connection.State -ne 'Open') {
                $connection.Open()
            }
            Invoke-Statement "INSERT INTO writes VALUES ('$using:name-$state', $row)"
            [Console]::WriteLine("$state ok $row $([DateTimeOffset]::UtcNow.ToUnixTimeMilliseconds())")
            if ($row -eq 1 -and $state -eq 'awaiting') {
                Invoke-Statement 'SELECT pg_sleep(600)'
            }
            if ($row -eq 1 -and $state -eq 'idle') {
                $null = [Console]::ReadLine()
            }
        }
        catch {
            [Console]::WriteLine("$state error $($_.Exception.GetBaseException().Message)")
            $connection.Close()
        }

        [Threading.Thread]::Sleep(50)
    }
}

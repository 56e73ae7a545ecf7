using System.Globalization;
using Npgsql;
using Npgsql.Replication;

namespace PgCluster.Adapters.Postgres;

/// <summary>
/// How this node reaches a server it is to follow: with what an operator put into primary_conninfo (sslmode and the like).
/// </summary>
internal sealed class UpstreamLink
{
    // Where a host has vanished without a word nothing else ends a program that reads from it, or only after hours.
    private static readonly (string Keyword, string Value)[] Patience =
        [("keepalives_idle", "10"), ("keepalives_interval", "2"), ("keepalives_count", "9"), ("tcp_user_timeout", "30000")];

    private readonly LocalPostgresOptions _options;
    private readonly ConnectionInfo _replication;
    private readonly MaintenanceDatabase _database;

    /// <param name="upstream">The server to reach.</param>
    /// <param name="primaryConnectionInfo">primary_conninfo as it would stand for that server.</param>
    internal UpstreamLink(
        LocalPostgresOptions options, UpstreamAddress upstream, string primaryConnectionInfo, MaintenanceDatabase? database = null)
    {
        (_options, _database) = (options, database ?? new(options.Database));
        Upstream = upstream;

        // A standby has a database there for its logical slots only. Whoever streams is looked up in a password file under another name.
        _replication = (ConnectionInfo.TryParse(primaryConnectionInfo) ?? ConnectionInfo.Empty).With("dbname", "");
    }

    internal UpstreamAddress Upstream { get; }

    /// <summary>
    /// The WAL receiver's: it inherits the agent's variables, runs in the data directory, and has the home of that one's owner.
    /// </summary>
    private LibpqEnvironment ServerEnvironment => field ??= LibpqEnvironment.Current with
    {
        WorkingDirectory = _options.DataDirectory,
        Home = (Directory.Exists(_options.DataDirectory) ? OsAccount.ToActAs(_options.DataDirectory)?.Home : null)
            ?? LibpqEnvironment.Current.Home,
    };

    private ConnectionInfo Superuser => _replication.WithUser(_options.User).With("dbname", _database.Name);

    /// <summary>
    /// For pg_basebackup, with the environment it needs: arguments can be read by everybody, so no password is among them.
    /// </summary>
    internal (string ConnectionInfo, Dictionary<string, string?> Environment) ReplicationArguments(string application) =>
        Arguments(_replication, application);

    /// <summary>For pg_rewind, which reads files and so needs more than replication.</summary>
    internal (string ConnectionInfo, Dictionary<string, string?> Environment) SuperuserArguments(string application) =>
        Arguments(Superuser, application);

    /// <summary>A connection as the superuser.</summary>
    internal Task<NpgsqlConnection> OpenAsync(CancellationToken cancellationToken) =>
        _database.OpenAsync(database => OpenAsync(database, cancellationToken), cancellationToken);

    private async Task<NpgsqlConnection> OpenAsync(string database, CancellationToken cancellationToken)
    {
        var connection = new NpgsqlConnection(Build(Superuser, database));
        try
        {
            await connection.OpenAsync(cancellationToken);
            await OwnSession.CompleteAsync(connection);
            return connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    /// <summary>A link to another server on the same host, with the passwords that the password file has for this one.</summary>
    internal UpstreamLink AtPort(int port)
    {
        var replication = _replication.With("port", port.ToString(CultureInfo.InvariantCulture))
            .With("password", Password(_replication, "replication") ?? "");
        return new(
            _options with { Password = Password(Superuser, _database.Name) }, Upstream with { Port = port, Slot = null },
            replication.ToString(), _database);

        string? Password(ConnectionInfo info, string database) =>
            PasswordOf(info) ?? PasswordFile.Lookup(info["passfile"], Upstream.Host, Upstream.Port, database, info["user"] ?? "");
    }

    /// <summary>
    /// Where the upstream is (IDENTIFY_SYSTEM, which says so of a standby as well), how it came there, and how far its WAL goes back. The
    /// history file is read by SQL, because Npgsql cannot read the answer that servers from 15 on give to TIMELINE_HISTORY.
    /// </summary>
    internal async Task<RejoinUpstream> ReadAsync(CancellationToken cancellationToken)
    {
        var system = await IdentifyAsync(cancellationToken);
        await using (var connection = await OpenAsync(cancellationToken))
        {
            return new RejoinUpstream(
                Upstream.Name, system.SystemId, await ReadHistoryAsync(connection, (int)system.Timeline, cancellationToken),
                new Lsn((ulong)system.XLogPos))
            {
                OldestWal = await ReadOldestWalAsync(connection, cancellationToken),
                FullPageWrites = await PostgresConnection.ScalarAsync(connection, "SHOW full_page_writes", cancellationToken) == "on",
                CopyObstacle = await ReadCopyObstacleAsync(connection, cancellationToken),
            };
        }
    }

    /// <summary>IDENTIFY_SYSTEM, as a standby.</summary>
    internal async Task<ReplicationSystemIdentification> IdentifyAsync(CancellationToken cancellationToken)
    {
        // No database is connected to, and in a password file a standby looks its password up under that name.
        await using (var replication = new PhysicalReplicationConnection(Build(_replication, "replication")))
        {
            await replication.Open(cancellationToken);
            return await replication.IdentifySystem(cancellationToken);
        }
    }

    /// <summary>The settings that are about the upstream itself, and so do not suit a copy of it.</summary>
    internal async Task<(string ListenAddresses, string SynchronousStandbyNames)> ReadOwnSettingsAsync(CancellationToken cancellationToken)
    {
        await using var connection = await OpenAsync(cancellationToken);
        return (await ReadAsync("listen_addresses"), await ReadAsync("synchronous_standby_names"));

        async Task<string> ReadAsync(string name) =>
            await PostgresConnection.ScalarAsync(connection, $"SELECT current_setting('{name}')", cancellationToken) ?? "";
    }

    internal async Task<int> ReadMajorAsync(CancellationToken cancellationToken)
    {
        await using var connection = await OpenAsync(cancellationToken);
        return connection.PostgreSqlVersion.Major;
    }

    /// <summary>True when its data directory has a postgresql.conf, which a base backup brings along.</summary>
    internal async Task<bool> HasConfigInDataAsync(CancellationToken cancellationToken)
    {
        const string Sql = "SELECT (pg_stat_file('postgresql.conf', true)).size IS NOT NULL";
        await using (var connection = await OpenAsync(cancellationToken))
        {
            return await PostgresConnection.ScalarAsync(connection, Sql, cancellationToken) == "True";
        }
    }

    /// <summary>Bytes of its databases on disk, as the superuser sees them: what a base backup would bring over, without WAL.</summary>
    internal async Task<long> ReadSizeAsync(CancellationToken cancellationToken)
    {
        await using (var connection = await OpenAsync(cancellationToken))
        {
            var text = await PostgresConnection.ScalarAsync(
                connection, "SELECT sum(pg_tablespace_size(oid))::bigint FROM pg_tablespace", cancellationToken);
            return long.Parse(text!, CultureInfo.InvariantCulture);
        }
    }

    /// <summary>Its tablespaces that lie outside of its data directory.</summary>
    internal async Task<IReadOnlyList<BackupLocation>> ReadTablespacesAsync(CancellationToken cancellationToken)
    {
        const string Sql =
            "SELECT string_agg(oid || ' ' || pg_tablespace_location(oid), chr(1)) FROM pg_tablespace WHERE pg_tablespace_location(oid) "
                + "LIKE '/%'";
        await using (var connection = await OpenAsync(cancellationToken))
        {
            var rows = (await PostgresConnection.ScalarAsync(connection, Sql, cancellationToken))?.Split('\u0001') ?? [];
            return
            [
                .. rows.Select(row => row.Split(' ', 2))
                    .Select(row =>
                        new BackupLocation(Path.TrimEndingDirectorySeparator(row[1]), Path.Combine(BackupLocation.Tablespaces, row[0])))
            ];
        }
    }

    private async Task<string?> ReadCopyObstacleAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        try
        {
            await PostgresConnection.ScalarAsync(
                connection, $"SELECT pg_ls_dir('{BackupLocation.LostAndFound}', true, false)", cancellationToken);
            return null;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InsufficientPrivilege)
        {
            // A role that may not ask gets the same code.
            return e.MessageText.Contains(BackupLocation.LostAndFound, StringComparison.Ordinal)
                ? $"on {Upstream.Name}, {CopyObstacle.Unreadable}"
                : null;
        }
    }

    /// <summary>PostgreSQL removes segments by their number, whatever their timeline.</summary>
    private static async Task<Lsn?> ReadOldestWalAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        const string Sql = """
            SELECT min(right(name, 16) COLLATE "C") || ' ' || pg_size_bytes(current_setting('wal_segment_size'))
            FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'
            """;
        return (await PostgresConnection.ScalarAsync(connection, Sql, cancellationToken))?.Split(' ') is [var number, var size]
            && ulong.Parse(size, CultureInfo.InvariantCulture) is var bytes && WalSegment.Parse("00000001" + number, bytes) is { } segment
            ? new Lsn(segment.Number * bytes)
            : null;
    }

    private static async Task<TimelineHistory> ReadHistoryAsync(
        NpgsqlConnection connection, int timeline, CancellationToken cancellationToken)
    {
        if (timeline == 1)
        {
            // The first timeline came from nowhere and has no file.
            return new TimelineHistory(1, []);
        }

        var text = await PostgresConnection.ScalarAsync(
            connection, $"SELECT pg_read_file('pg_wal/{TimelineHistory.FileName(timeline)}')", cancellationToken);
        return TimelineHistory.Parse(timeline, text!);
    }

    private (string ConnectionInfo, Dictionary<string, string?> Environment) Arguments(ConnectionInfo info, string application)
    {
        var environment = new Dictionary<string, string?>
        {
            ["LC_ALL"] = "C",
            ["PGPASSWORD"] = PasswordOf(info),
            ["PGOPTIONS"] = OwnSession.Options,
        };
        if (_options.Proof.RequiredOf(info, ServerEnvironment) is { } required)
        {
            // As a variable, which versions before 16 pass over; they would refuse the keyword.
            environment["PGREQUIREAUTH"] = required;
        }

        var arguments = info.With("password", "").With("application_name", application).With("connect_timeout", "10");
        if (info["options"] is { } given)
        {
            // These would go before the variable.
            arguments = arguments.With("options", $"{given} {OwnSession.Options}");
        }

        return (Patience.Where(p => info[p.Keyword] is null).Aggregate(arguments, (all, p) => all.With(p.Keyword, p.Value)).ToString(),
            environment);
    }

    private string? PasswordOf(ConnectionInfo info) => info["password"] ?? (info["user"] == _options.User ? _options.Password : null);

    internal string Build(ConnectionInfo info, string database)
    {
        var builder = new NpgsqlConnectionStringBuilder
        {
            Host = Upstream.Host,
            Port = Upstream.Port,
            Username = info["user"],
            Password = PasswordOf(info)
                ?? PasswordFile.Lookup(info["passfile"], Upstream.Host, Upstream.Port, database, info["user"] ?? ""),
            Passfile = PasswordFile.None,
            Database = database,
            ApplicationName = PostgresConnection.ApplicationName,
            Options = OwnSession.Options,
            Timeout = Math.Max(1, (int)Math.Ceiling(_options.ConnectTimeout.TotalSeconds)),
            CommandTimeout = 0,
            CancellationTimeout = -1,
            Pooling = false,
            Enlist = false,
            TcpKeepAlive = true,
            TcpKeepAliveTime = 10,
            TcpKeepAliveInterval = 2,
            GssEncryptionMode = GssEncryptionMode.Disable,
        };
        _options.Proof.Apply(info, ServerEnvironment, builder);

        // The driver has no hostaddr, and would compare the certificate with the address.
        builder.Host = (builder.SslMode == SslMode.VerifyFull ? null : KnownHost.Of(Upstream.Host).FallbackAddress) ?? Upstream.Host;
        return builder.ConnectionString + ";Server Compatibility Mode=NoTypeLoading";
    }
}

using System.Globalization;
using System.Numerics;
using System.Runtime.InteropServices;

namespace PgCluster.Adapters.Postgres;

/// <summary>What a server last wrote into global/pg_control.</summary>
/// <param name="State">How it was left.</param>
/// <param name="SystemIdentifier">Which database system this is.</param>
/// <param name="CheckpointLsn">Where the latest checkpoint record begins.</param>
/// <param name="Timeline">Timeline of that checkpoint.</param>
internal sealed record ControlFile(ControlState State, ulong SystemIdentifier, Lsn CheckpointLsn, int Timeline)
{
    // PG_CONTROL_VERSION of PostgreSQL 13-16, 17 and 18. In all of them the fields read here stand at the same place.
    private static readonly uint[] KnownLayouts = [1300, 1700, 1800];
    private static readonly TimeSpan ProgramTimeout = TimeSpan.FromSeconds(10);

    /// <summary>True when the server shut down in an orderly way, as a primary or as a standby.</summary>
    internal bool IsClean => State is ControlState.ShutDown or ControlState.ShutDownInRecovery;

    internal PostgresShutdown ToShutdown() => new(IsClean, CheckpointLsn, Timeline);

    /// <summary>
    /// Reads it directly, because a stop stands inside the clients' write gap and starting pg_controldata takes longer than the rest of it.
    /// A layout that is not known yet is left to that program.
    /// </summary>
    internal static async Task<ControlFile> ReadAsync(
        string dataDirectory, Func<string> findBinDirectory, TimeProvider time, CancellationToken cancellationToken)
    {
        var path = Path.Combine(dataDirectory, "global", "pg_control");
        byte[] bytes;
        try
        {
            bytes = await File.ReadAllBytesAsync(path, cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new PgClusterException(Reason.PostgresUnavailable, $"could not read '{path}': {e.Message}", e);
        }

        if (TryParse(bytes) is { } control)
        {
            return control;
        }

        // pg_controldata would print the zeros as values.
        if (IsBlank(bytes))
        {
            throw new PgClusterException(Reason.PostgresUnavailable, $"'{path}' is damaged: it has no system identifier");
        }

        var output = await ProgramRunner.RunCheckedAsync(
            new ProgramCommand(Path.Combine(findBinDirectory(), "pg_controldata"), ["-D", dataDirectory])
            {
                // Its labels are translated otherwise.
                Environment = new Dictionary<string, string?> { ["LC_ALL"] = "C" },
            },
            Reason.PostgresUnavailable, ProgramTimeout, time, cancellationToken);
        return ParseText(output);
    }

    /// <summary>False also for a file that a crash or a fault of the disk has emptied or zeroed.</summary>
    internal static bool IsIn(string dataDirectory) =>
        Path.Combine(dataDirectory, "global", "pg_control") is var path && File.Exists(path) && !IsBlank(File.ReadAllBytes(path));

    /// <summary>True for the file of a version that only its own pg_controldata can read.</summary>
    internal static bool HasUnknownLayout(ReadOnlySpan<byte> bytes) =>
        bytes.Length >= 512 && !KnownLayouts.Contains(MemoryMarshal.Read<uint>(bytes[8..]));

    /// <summary>Null when the layout is unknown or the checksum does not fit: cut short, or read in the middle of a write.</summary>
    internal static ControlFile? TryParse(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < 512 || HasUnknownLayout(bytes) || !HasValidChecksum(bytes))
        {
            return null;
        }

        return new ControlFile(
            (ControlState)MemoryMarshal.Read<int>(bytes[16..]),
            MemoryMarshal.Read<ulong>(bytes),
            new Lsn(MemoryMarshal.Read<ulong>(bytes[32..])),
            (int)MemoryMarshal.Read<uint>(bytes[48..]));
    }

    /// <summary>Reads what pg_controldata prints in the C locale.</summary>
    internal static ControlFile ParseText(string text)
    {
        var fields = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var line in text.Split('\n'))
        {
            var colon = line.IndexOf(':', StringComparison.Ordinal);
            if (colon > 0)
            {
                fields[line[..colon]] = line[(colon + 1)..].Trim();
            }
        }

        string Field(string name) => fields.TryGetValue(name, out var value)
            ? value
            : throw new PgClusterException(Reason.PostgresUnavailable, $"the output of pg_controldata has no field '{name}'");

        T Number<T>(string name, Func<string, T> parse)
        {
            try
            {
                return parse(Field(name));
            }
            catch (Exception e) when (e is FormatException or OverflowException)
            {
                throw new PgClusterException(
                    Reason.PostgresUnavailable, $"pg_controldata reports '{Field(name)}' for '{name}', which is not a number", e);
            }
        }

        return new ControlFile(
            Field("Database cluster state") switch
            {
                "starting up" => ControlState.Startup,
                "shut down" => ControlState.ShutDown,
                "shut down in recovery" => ControlState.ShutDownInRecovery,
                "shutting down" => ControlState.ShuttingDown,
                "in crash recovery" => ControlState.InCrashRecovery,
                "in archive recovery" => ControlState.InArchiveRecovery,
                "in production" => ControlState.InProduction,
                var other =>
                    throw new PgClusterException(Reason.PostgresUnavailable, $"pg_controldata reports the unknown cluster state '{other}'"),
            },
            Number("Database system identifier", value => ulong.Parse(value, CultureInfo.InvariantCulture)),
            Number("Latest checkpoint location", Lsn.Parse),
            Number("Latest checkpoint's TimeLineID", value => int.Parse(value, CultureInfo.InvariantCulture)));
    }

    private static bool IsBlank(ReadOnlySpan<byte> bytes) => !MemoryMarshal.TryRead(bytes, out ulong identifier) || identifier == 0;

    private static bool HasValidChecksum(ReadOnlySpan<byte> bytes)
    {
        // CRC-32C of everything before it. Where it stands depends on the version, so it is looked for behind the fields all of them have.
        var crc = uint.MaxValue;
        for (var at = 0; at <= 508; at += 4)
        {
            var word = MemoryMarshal.Read<uint>(bytes[at..]);
            if (at >= 128 && ~crc == word)
            {
                return true;
            }

            crc = BitOperations.Crc32C(crc, word);
        }

        return false;
    }
}

/// <summary>
/// Those fields of pg_control that a rejoin needs, as pg_controldata prints them. Not for the write gap: starting that program takes a
/// while.
/// </summary>
/// <param name="Control">State, identifier, checkpoint.</param>
/// <param name="MinRecovery">How far a standby has to replay to be consistent; 0/0 on a primary.</param>
/// <param name="MinRecoveryTimeline">Timeline of that; 0 on a primary.</param>
/// <param name="SegmentBytes">Size of a WAL segment.</param>
/// <param name="PageBytes">Size of a WAL page.</param>
/// <param name="CanBeRewound">wal_log_hints or data checksums were on when it last ran.</param>
internal sealed record ControlData(
    ControlFile Control, Lsn MinRecovery, int MinRecoveryTimeline, int SegmentBytes, int PageBytes, bool CanBeRewound)
{
    /// <summary>
    /// What a standby must have at least, by the names of the settings: the primary's values as far as its WAL was replayed.
    /// </summary>
    internal IReadOnlyDictionary<string, long> Limits { get; init; } = new Dictionary<string, long>();

    private static readonly (string Setting, string Field)[] LimitFields =
    [
        ("max_connections", "max_connections setting"), ("max_worker_processes", "max_worker_processes setting"),
        ("max_wal_senders", "max_wal_senders setting"),
        ("max_prepared_transactions", "max_prepared_xacts setting"), ("max_locks_per_transaction", "max_locks_per_xact setting"),
    ];

    private static readonly TimeSpan ProgramTimeout = TimeSpan.FromSeconds(10);

    internal static async Task<ControlData> ReadAsync(
        string dataDirectory, string binDirectory, OsAccount? owner, TimeProvider time, CancellationToken cancellationToken) =>
        Parse(await ProgramRunner.RunCheckedAsync(
            new ProgramCommand(Path.Combine(binDirectory, "pg_controldata"), ["-D", dataDirectory])
            {
                Account = owner,

                // Its labels are translated otherwise.
                Environment = new Dictionary<string, string?> { ["LC_ALL"] = "C" },
            },
            Reason.PostgresUnavailable, ProgramTimeout, time, cancellationToken));

    internal static ControlData Parse(string text)
    {
        var control = ControlFile.ParseText(text);
        var fields = text.Split('\n').Select(line => line.Split(':', 2)).Where(pair => pair.Length == 2)
            .GroupBy(pair => pair[0], StringComparer.Ordinal)
            .ToDictionary(pairs => pairs.Key, pairs => pairs.First()[1].Trim(), StringComparer.Ordinal);
        string Field(string name) => fields.TryGetValue(name, out var value)
            ? value
            : throw new PgClusterException(Reason.PostgresUnavailable, $"the output of pg_controldata has no field '{name}'");
        int Number(string name) => int.Parse(Field(name), CultureInfo.InvariantCulture);
        return new ControlData(
            control,
            Lsn.Parse(Field("Minimum recovery ending location")),
            Number("Min recovery ending loc's timeline"),
            Number("Bytes per WAL segment"),
            Number("WAL block size"),
            Field("wal_log_hints setting") == "on" || Number("Data page checksum version") != 0)
        {
            Limits = LimitFields.ToDictionary(limit => limit.Setting, limit => (long)Number(limit.Field), StringComparer.Ordinal),
        };
    }
}

/// <summary>PostgreSQL's DBState, with its numbers.</summary>
internal enum ControlState
{
    /// <summary>Before the first recovery was decided on.</summary>
    Startup = 0,

    /// <summary>Shut down cleanly as a primary.</summary>
    ShutDown = 1,

    /// <summary>Shut down cleanly as a standby.</summary>
    ShutDownInRecovery = 2,

    /// <summary>Was shutting down.</summary>
    ShuttingDown = 3,

    /// <summary>Was recovering from a crash.</summary>
    InCrashRecovery = 4,

    /// <summary>Was a standby, or restoring.</summary>
    InArchiveRecovery = 5,

    /// <summary>Was a primary.</summary>
    InProduction = 6,
}

using System.Globalization;
using System.Numerics;
using System.Runtime.InteropServices;

namespace PgCluster.Adapters.Postgres;

/// <summary>The content of global/pg_control.</summary>
/// <param name="CheckpointLsn">Where the latest checkpoint record begins.</param>
/// <param name="Timeline">Timeline of that checkpoint.</param>
internal sealed record ControlFile(ControlState State, ulong SystemIdentifier, Lsn CheckpointLsn, int Timeline)
{
    // The offset of minRecoveryPoint by PG_CONTROL_VERSION, for PostgreSQL 13-16, 17, 18 and 19. No other field that is read here moves.
    private static readonly Dictionary<uint, int> KnownLayouts = new() { [1300] = 136, [1700] = 136, [1800] = 136, [1905] = 144 };
    private static readonly TimeSpan ProgramTimeout = TimeSpan.FromSeconds(10);

    /// <summary>True after a clean shutdown, as a primary or as a standby.</summary>
    internal bool IsClean => State is ControlState.ShutDown or ControlState.ShutDownInRecovery;

    internal PostgresShutdown ToShutdown() => new(IsClean, CheckpointLsn, Timeline);

    /// <summary>
    /// Reads the file directly, because clients wait during a shutdown, and pg_controldata would take longer than the rest of it. Falls
    /// back to pg_controldata for an unknown layout.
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

        // pg_controldata only warns of a wrong checksum. A torn read does not repeat, so the file is read again.
        return HasWrongChecksum(await File.ReadAllBytesAsync(path, cancellationToken))
            ? throw new PgClusterException(Reason.PostgresUnavailable, $"'{path}' is damaged: its checksum is wrong")
            : ParseText(output);
    }

    /// <summary>
    /// True if the directory has an intact pg_control. A file that is empty, zeroed or has a wrong checksum does not count.
    /// </summary>
    internal static bool IsIn(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, "global", "pg_control");
        var bytes = File.Exists(path) ? File.ReadAllBytes(path) : [];
        return !IsBlank(bytes) && !HasWrongChecksum(bytes);
    }

    /// <summary>True for the file of a version that only its own pg_controldata can read.</summary>
    internal static bool HasUnknownLayout(ReadOnlySpan<byte> bytes) =>
        bytes.Length >= 512 && !KnownLayouts.ContainsKey(MemoryMarshal.Read<uint>(bytes[8..]));

    /// <summary>Null for an unknown layout or a wrong checksum, as in a truncated file or a torn read.</summary>
    internal static ControlFile? TryParse(ReadOnlySpan<byte> bytes)
    {
        // The offsets in ControlFileData: system_identifier 0, pg_control_version 8, state 16, checkPoint 32, and that checkpoint's
        // timeline 48. The file's content fits into its first 512 bytes.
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

    /// <summary>The checkpoint and, for a standby, the minimum recovery point. Empty where <see cref="TryParse"/> returns null.</summary>
    internal static IReadOnlyList<WalPosition> ParsePositions(ReadOnlySpan<byte> bytes)
    {
        if (TryParse(bytes) is not { } control)
        {
            return [];
        }

        var checkpoint = new WalPosition(control.Timeline, control.CheckpointLsn);

        // The timeline follows minRecoveryPoint. Both are zero on a primary.
        var minimum = bytes[KnownLayouts[MemoryMarshal.Read<uint>(bytes[8..])]..];
        var recovered = new WalPosition(MemoryMarshal.Read<int>(minimum[8..]), new Lsn(MemoryMarshal.Read<ulong>(minimum)));
        return recovered.Timeline > 0 ? [checkpoint, recovered] : [checkpoint];
    }

    /// <summary>Parses the output of pg_controldata in the C locale.</summary>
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

    private static bool HasWrongChecksum(ReadOnlySpan<byte> bytes) =>
        bytes.Length >= 512 && !HasUnknownLayout(bytes) && !HasValidChecksum(bytes);

    private static bool HasValidChecksum(ReadOnlySpan<byte> bytes)
    {
        // The CRC-32C covers all preceding bytes. Its offset depends on the version, so search for it after the common fields.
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
/// The fields of pg_control that a rejoin needs. They come from pg_controldata, which is too slow to run while clients wait.
/// </summary>
/// <param name="MinRecovery">How far a standby has to replay to be consistent; 0/0 on a primary.</param>
/// <param name="MinRecoveryTimeline">The timeline of that position; 0 on a primary.</param>
/// <param name="SegmentBytes">Size of a WAL segment.</param>
/// <param name="PageBytes">Size of a WAL page.</param>
/// <param name="CanBeRewound">wal_log_hints or data checksums were on when it last ran.</param>
internal sealed record ControlData(
    ControlFile Control, Lsn MinRecovery, int MinRecoveryTimeline, int SegmentBytes, int PageBytes, bool CanBeRewound)
{
    /// <summary>The minimum values of a standby's settings, by name. They are the primary's values at the replay position.</summary>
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
    Startup = 0,

    ShutDown = 1,

    ShutDownInRecovery = 2,

    ShuttingDown = 3,

    InCrashRecovery = 4,

    /// <summary>Was a standby, or restoring.</summary>
    InArchiveRecovery = 5,

    InProduction = 6,
}

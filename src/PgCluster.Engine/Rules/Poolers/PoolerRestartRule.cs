using System.Globalization;
using System.Text.Json;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// Whether a PgBouncer may be replaced by a new process without its clients noticing, and what the new one has otherwise.
/// </summary>
internal static class PoolerRestartRule
{
    // The last one with -R, SUSPEND and SHOW FDS is 1.25.
    private const int Without = 26;

    // What a new process gets of each client, and what PgBouncer tracks besides without being asked to.
    private static readonly string[] HandedOver =
        ["IntervalStyle", "client_encoding", "DateStyle", "TimeZone", "standard_conforming_strings", "application_name"];

    /// <summary>
    /// Whether connections can be handed over, by the versions of what runs and of what would be started; one that is not known counts as
    /// able.
    /// </summary>
    public static bool HasTakeover(params IEnumerable<string> versions) =>
        !versions.Any(version => PoolerSetup.IsAtLeast(version, 1, Without));

    /// <summary>Why a process cannot let its clients leave and be started again; null when nothing is in the way.</summary>
    /// <param name="version">The version that runs.</param>
    /// <param name="sharesPort">
    /// Whether another process takes new clients meanwhile, and the console that is spoken to is this one's own.
    /// </param>
    public static PgClusterException? ObjectionToRolling(string pooler, string version, bool sharesPort) =>
        !PoolerSetup.IsAtLeast(version, 1, 23)
            ? Refusal(
                pooler,
                $"the installed version takes no connections over, and {version} cannot wait for its clients to leave: "
                    + $"restart it once by its service")
        : sharesPort ? null
        : Refusal(
            pooler,
            "from 1.26 on PgBouncer hands no connections over, so another process has to take new clients meanwhile: "
                + "run several on one port (so_reuseport), "
                + "each with an entry in [[poolers]] whose socket_directory is its own unix_socket_dir");

    /// <summary>Why not, as far as the console knows it; null when nothing is in the way.</summary>
    /// <param name="look">What its console says.</param>
    /// <param name="mayDrop">Whether clients that cannot be handed over may be dropped.</param>
    public static PgClusterException? ObjectionOf(string pooler, PoolerSnapshot look, bool mayDrop)
    {
        var paused = look.Databases.Where(d => d.Paused).Select(d => d.Name).ToArray();
        var lost = look.Setting("track_extra_parameters").Split([',', ' '], StringSplitOptions.RemoveEmptyEntries)
            .Except(HandedOver, StringComparer.OrdinalIgnoreCase).ToArray();
        var disabled = look.Databases.Where(d => d is { Disabled: true, IsConsole: false }).Select(d => d.Name).ToArray();
        return look switch
        {
            { SocketDirectory: "" } => Refuse(
                "it has no Unix socket, over which the new process asks for the connections of the old one: "
                    + "set unix_socket_dir in its configuration and restart it once by its service"),
            { SocketDirectory: ['@', ..] } => Refuse(
                $"its Unix socket {look.SocketDirectory} is an abstract one, which a new process cannot take over: "
                    + $"set unix_socket_dir to a directory and restart it once by its service"),
            _ when paused.Length > 0 =>
                Refuse($"{Join(paused)} is paused, and PgBouncer hands nothing over then: Resume-PgPooler {pooler} first"),
            { IsPaused: true } => Refuse(
                $"everything is paused by a PAUSE that somebody gave at its console, and PgBouncer hands nothing over then: "
                    + $"Resume-PgPooler {pooler} first"),
            _ when disabled.Length > 0 => Refuse(
                $"{Join(disabled)} was disabled at its console, of which the new process would not know: "
                    + $"enable it, or restart it by its service"),
            { Dropped: > 0 } when !mayDrop => Refuse(string.Create(
                CultureInfo.InvariantCulture,
                $"{look.Dropped} of its {look.Clients.Count} clients would be dropped, because PgBouncer does not hand connections under "
                    + $"TLS over: -Force does it all the same")),
            { Clients.Count: > 0 } when lost.Length > 0 && !mayDrop => Refuse(
                $"PgBouncer does not hand over what its clients have set of {string.Join(", ", lost)} (track_extra_parameters), "
                    + $"and they would go on with what another client has set: -Force does it all the same"),
            { WithPrepared: > 0 } when !mayDrop => Refuse(string.Create(
                CultureInfo.InvariantCulture,
                $"{look.WithPrepared} of its {look.Clients.Count} clients have prepared statements, which PgBouncer does not hand over, "
                    + $"and would see an error: -Force does it all the same")),
            _ => null,
        };

        PgClusterException Refuse(string why) => Refusal(pooler, why);
    }

    /// <summary>
    /// Why not while clients wait: PgBouncer hands over who has a connection to a server or wants none, and drops the others after a while.
    /// </summary>
    public static PgClusterException Busy(string pooler, PoolerSnapshot look) => Refusal(pooler, string.Create(
        CultureInfo.InvariantCulture,
        $"{look.Waiting} of its clients wait for a connection to a server all the time, and PgBouncer does not hand those over: "
            + $"try it again when it is less busy, or raise default_pool_size"));

    /// <summary>Why not, as far as the host knows it; null when nothing is in the way.</summary>
    /// <param name="look">What its console says.</param>
    /// <param name="process">Its process.</param>
    /// <param name="keeper">The process that would start the new one.</param>
    public static PgClusterException? ObjectionOf(string pooler, PoolerSnapshot look, PoolerProcess process, PoolerProcess keeper)
    {
        if (process.Unit.Length > 0 && process.Unit != keeper.Unit)
        {
            return Refuse(
                Reason.PreflightFailed,
                $"systemd runs it as {process.Unit}, and would take its end for a failure of the service: use systemctl reload "
                    + $"{process.Unit} for a change of its configuration, systemctl restart {process.Unit} for a new version");
        }

        if (process.Pid == 1)
        {
            return Refuse(Reason.PreflightFailed, "it is the first process of its container, which ends with it: replace the container");
        }

        if (process.UserId != keeper.UserId && keeper.UserId != 0)
        {
            return Refuse(Reason.AccessDenied, string.Create(
                CultureInfo.InvariantCulture,
                $"it runs under user id {process.UserId} and its keeper under {keeper.UserId}, who cannot start another in its place: "
                    + $"run both under one user, or restart it by its service"));
        }

        if (process.ErrorFile.Length == 0 && !look.HasLog)
        {
            return Refuse(
                Reason.PreflightFailed,
                "its log goes to the terminal or the pipe of whoever started it, which a new process does not get: "
                    + "set logfile in its configuration");
        }

        return process.OpenFiles > keeper.OpenFiles
            ? Refuse(Reason.PreflightFailed, string.Create(
                CultureInfo.InvariantCulture,
                $"it may have {process.OpenFiles} files open, and what its keeper starts no more than {keeper.OpenFiles}: "
                    + $"raise the keeper's limit (LimitNOFILE)"))
            : null;

        PgClusterException Refuse(Reason reason, string why) => new(reason, string.Create(
            CultureInfo.InvariantCulture, $"PgBouncer of {pooler} (process {process.Pid}) cannot be restarted under its clients: {why}."))
        {
            Target = pooler,
        };
    }

    /// <summary>What the new process has otherwise: "name: before -> now".</summary>
    public static IReadOnlyList<string> Changes(PoolerSnapshot before, PoolerSnapshot after) =>
    [
        .. Differences(Databases(before), Databases(after)).Select(d => "database " + d),
        .. Differences(before.Settings, after.Settings),
    ];

    /// <summary>The error of a restart that has changed nothing.</summary>
    public static PgClusterException Refusal(string pooler, string why) =>
        new(Reason.PreflightFailed, $"PgBouncer of {pooler} cannot be restarted under its clients: {why}.") { Target = pooler };

    private static IEnumerable<KeyValuePair<string, string>> Databases(PoolerSnapshot look) => look.Databases.Where(d => !d.IsConsole)
        .Select(
            d => KeyValuePair.Create(d.Name, string.Create(CultureInfo.InvariantCulture, $"{d.Host ?? "socket"}:{d.Port}/{d.Database}")));

    private static IEnumerable<string> Differences(
        IEnumerable<KeyValuePair<string, string>> before, IEnumerable<KeyValuePair<string, string>> after)
    {
        var old = before.ToDictionary(StringComparer.Ordinal);
        var now = after.ToDictionary(StringComparer.Ordinal);
        return old.Keys.Union(now.Keys, StringComparer.Ordinal).Order(StringComparer.Ordinal)
            .Select(name => (Name: name, Old: old.GetValueOrDefault(name, "none"), Now: now.GetValueOrDefault(name, "none")))
            .Where(d => d.Old != d.Now).Select(d => $"{d.Name}: {d.Old} -> {d.Now}");
    }

    private static string Join(string[] databases) => (databases.Length == 1 ? "database " : "databases ") + string.Join(", ", databases);
}

/// <summary>What a PgBouncer's console says of everything that a new process has to take over.</summary>
internal sealed record PoolerSnapshot
{
    /// <summary>PgBouncer's version.</summary>
    public required string Version { get; init; }

    /// <summary>SHOW CONFIG.</summary>
    public required IReadOnlyDictionary<string, string> Settings { get; init; }

    /// <summary>SHOW DATABASES.</summary>
    public required IReadOnlyList<PoolerDatabase> Databases { get; init; }

    /// <summary>True when everything is paused, which no database shows.</summary>
    public bool IsPaused { get; init; }

    /// <summary>Clients, each by its end of the connection. The console's own are not among them.</summary>
    public required IReadOnlyList<string> Clients { get; init; }

    /// <summary>Connections to servers, each by the pooler's end.</summary>
    public required IReadOnlyList<string> Servers { get; init; }

    /// <summary>Clients that wait for a connection to a server.</summary>
    public int Waiting { get; init; }

    /// <summary>Clients that PgBouncer would not hand over: see <see cref="PoolerRestart.Dropped"/>.</summary>
    public int Dropped { get; init; }

    /// <summary>Clients with named prepared statements.</summary>
    public int WithPrepared { get; init; }

    /// <summary>unix_socket_dir.</summary>
    public string SocketDirectory => Setting("unix_socket_dir");

    /// <summary>Where it listens for the process that takes over from it.</summary>
    public string SocketPath => $"{SocketDirectory}/.s.PGSQL.{Setting("listen_port")}";

    /// <summary>True when it has a log of its own, wherever its standard error goes.</summary>
    public bool HasLog => Setting("logfile").Length > 0 || Setting("syslog") == "1";

    /// <summary>A setting; empty when it has none of that name.</summary>
    public string Setting(string name) => Settings.GetValueOrDefault(name, "");
}

/// <summary>The process of a PgBouncer, as the host it runs on shows it.</summary>
/// <param name="Pid">Its id.</param>
/// <param name="Program">The file it was started from; empty when that is not known.</param>
/// <param name="Arguments">What it was started with, without the program.</param>
/// <param name="UserId">The user it runs under.</param>
/// <param name="Unit">The systemd service it runs in; empty for none.</param>
/// <param name="OpenFiles">How many files it may have open; of the keeper, what it starts.</param>
/// <param name="ErrorFile">The file its standard error goes to, /dev/null included; empty when that is a terminal or a pipe.</param>
internal sealed record PoolerProcess(
    int Pid, string Program, IReadOnlyList<string> Arguments, uint UserId, string Unit, long OpenFiles, string ErrorFile);

/// <summary>A PgBouncer as it says it is set up.</summary>
/// <param name="Version">Its version, for example 1.18.0.</param>
/// <param name="Settings">SHOW CONFIG: all settings that it knows.</param>
internal sealed record PoolerSetup(string Version, IReadOnlyDictionary<string, string> Settings)
{
    /// <summary>True when it is of that version or a later one.</summary>
    public bool IsAtLeast(int major, int minor) => IsAtLeast(Version, major, minor);

    /// <summary>A setting; empty when it has none of that name.</summary>
    public string Setting(string name) => Settings.GetValueOrDefault(name, "");

    /// <summary>Whether a version, such as 1.25.2, is that one or a later one.</summary>
    public static bool IsAtLeast(string version, int major, int minor)
    {
        var numbers = version.Split('.')
            .Select(part => int.TryParse(string.Concat(part.TakeWhile(char.IsAsciiDigit)), out var number) ? number : 0).Append(0)
            .ToArray();
        return (numbers[0], numbers[1]).CompareTo((major, minor)) >= 0;
    }
}

/// <summary>A <see cref="PoolerRestart"/> as JSON.</summary>
internal static class PoolerRestartJson
{
    public static string ToJson(PoolerRestart restart) => JsonSerializer.Serialize(restart, EngineJson.Default.PoolerRestart);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static PoolerRestart? FromJson(string json) => EngineJson.Read(json, EngineJson.Default.PoolerRestart);
}

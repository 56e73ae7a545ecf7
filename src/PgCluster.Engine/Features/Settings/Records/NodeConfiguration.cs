using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>The configuration of a running server, as a new session sees it.</summary>
/// <param name="Revision">The revision that the server has loaded; 0 for none.</param>
/// <param name="Settings">All settings by lower-case name.</param>
/// <param name="AccessFile">The text of pg_hba.conf.</param>
internal sealed record NodeConfiguration(long Revision, IReadOnlyDictionary<string, ServerSetting> Settings, string AccessFile)
{
    /// <summary>The errors that make the server ignore a reload, or a part of it.</summary>
    public IReadOnlyList<string> Errors { get; init; } = [];

    /// <summary>The distinct logins of the connected sessions.</summary>
    public IReadOnlyList<SessionLogin> Logins { get; init; } = [];

    /// <summary>The IP addresses of the hosts that the members and pg_hba.conf name, as the node resolves them.</summary>
    public IReadOnlyDictionary<string, IReadOnlyList<string>> Addresses { get; init; } = new Dictionary<string, IReadOnlyList<string>>();

    /// <summary>False from an agent of version 0.2.0, which ignores <see cref="AccessRules.IsOrderVerified"/>.</summary>
    public bool KeepsRuleOrder { get; init; }

    /// <summary>Null from an agent of version 0.4.0 or earlier, which does not manage pg_ident.conf.</summary>
    public UserMapFile? MapFile { get; init; }

    public int Slots { get; init; }

    public int LogicalSlots { get; init; }

    public int PreparedTransactions { get; init; }
}

/// <summary>A node's pg_ident.conf.</summary>
/// <param name="Lines">Its lines, with those of included files in place of the directives; null if they could not be read.</param>
internal sealed record UserMapFile(IReadOnlyList<string>? Lines)
{
    /// <summary>Why the lines could not be read, or why PostgreSQL rejects the file; null if no error was found.</summary>
    public string? Error { get; init; }

    /// <summary>True if an agent has written the file.</summary>
    public bool IsManaged { get; init; }

    public bool HasIncludes { get; init; }
}

/// <param name="Value">The value in force, in the server's own spelling.</param>
/// <param name="Source"><see cref="SettingSource.Cluster"/> stands for any value in the agent's file.</param>
internal sealed record ServerSetting(string Value, SettingSource Source)
{
    /// <summary>The text of the winning line in the configuration files; null when they do not set it.</summary>
    public string? FileValue { get; init; }

    /// <summary>pg_settings.vartype; null for a custom name that no loaded module defines.</summary>
    public string? Type { get; init; }

    /// <summary>pg_settings.unit.</summary>
    public string? Unit { get; init; }

    /// <summary>pg_settings.context.</summary>
    public string? Context { get; init; }

    public bool PendingRestart { get; init; }
}

/// <summary>The result of starting a temporary server with a revision.</summary>
/// <param name="Error">Why the revision is not usable on this node; null when no error was found.</param>
internal sealed record SettingsTrial(string? Error)
{
    /// <summary>Why the server could not be started although the revision may be valid; null when it was started.</summary>
    public string? Untested { get; init; }

    /// <summary>The settings of the temporary server; null when it was not started.</summary>
    public IReadOnlyDictionary<string, ServerSetting>? Settings { get; init; }
}

/// <summary>The state of the files that an agent writes.</summary>
/// <param name="Revision">The revision in the files; 0 for none.</param>
internal sealed record SettingsStatus(long Revision)
{
    /// <summary>The files that were edited after the agent wrote them.</summary>
    public IReadOnlyList<string> EditedFiles { get; init; } = [];

    /// <summary>The path of pg_ident.conf; null while the agent does not manage that file.</summary>
    public string? MapFile { get; init; }

    /// <summary>Why the files do not have the desired revision; null when they do.</summary>
    public string? Error { get; init; }
}

/// <summary>The desired content of a node's files.</summary>
/// <param name="Access">The lines of pg_hba.conf; null while the cluster does not manage that file.</param>
/// <param name="AccessRevision">See <see cref="AccessRules.Revision"/>.</param>
internal sealed record ManagedFiles(
    long Revision, IReadOnlyDictionary<string, string> Values, IReadOnlyList<string>? Access, long AccessRevision)
{
    /// <summary>See <see cref="SettingsRecord.LastNumber"/>. Files with a higher revision show that etcd has gone back in time.</summary>
    public long LastNumber { get; init; }

    /// <summary>Null while the cluster does not manage pg_ident.conf.</summary>
    public UserMaps? UserMaps { get; init; }

    /// <summary>The settings for which the cluster stores a value for this node.</summary>
    public IReadOnlyList<string> NodeOverrides { get; init; } = [];
}

/// <summary>The values of the settings that a standby must have at least as high as its primary.</summary>
/// <param name="Needed">The values in pg_control.</param>
/// <param name="Configured">The values in the configuration files.</param>
/// <param name="AreRaised">True when the agent started the server with higher values than the configured ones.</param>
internal sealed record StandbyLimitFacts(
    IReadOnlyDictionary<string, long> Needed, IReadOnlyDictionary<string, long> Configured, bool AreRaised);

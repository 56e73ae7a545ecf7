namespace PgCluster;

/// <summary>A change to the PostgreSQL settings, the pg_hba.conf rules or the user name maps of a cluster.</summary>
public sealed record SettingsRequest
{
    /// <summary>The new values by setting name. A null value resets the setting.</summary>
    public IReadOnlyDictionary<string, string?>? Values { get; init; }

    /// <summary>The nodes to which <see cref="Values"/> apply; null for the whole cluster.</summary>
    public IReadOnlyList<string>? Nodes { get; init; }

    /// <summary>
    /// The settings whose value was given as a number. They are refused for memory settings, because PowerShell turns 64MB into a number
    /// of bytes, which PostgreSQL would read as kilobytes or pages.
    /// </summary>
    public IReadOnlyList<string>? Numbers { get; init; }

    /// <summary>The text of a settings file, which replaces all managed settings.</summary>
    public string? FileText { get; init; }

    /// <summary>True to keep the settings that <see cref="FileText"/> lacks, and to skip its lines that belong to one host.</summary>
    public bool Merge { get; init; }

    /// <summary>The pg_hba.conf rules to add.</summary>
    public IReadOnlyList<string>? AddRules { get; init; }

    /// <summary>The position of the first added rule, starting at 1; null to choose it automatically.</summary>
    public int? Position { get; init; }

    /// <summary>The pg_hba.conf rules to remove.</summary>
    public IReadOnlyList<string>? RemoveRules { get; init; }

    /// <summary>The rules that replace all managed pg_hba.conf rules.</summary>
    public IReadOnlyList<string>? Rules { get; init; }

    /// <summary>The lines to add to pg_ident.conf.</summary>
    public IReadOnlyList<string>? AddUserMaps { get; init; }

    /// <summary>The lines to remove from pg_ident.conf.</summary>
    public IReadOnlyList<string>? RemoveUserMaps { get; init; }

    /// <summary>True to leave settings that require a restart pending.</summary>
    public bool NoRestart { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";

    /// <summary>
    /// The units, in lower case, that PowerShell has removed from the numbers of these settings, such as s for an unquoted 30s. Only the
    /// plan of the client needs them.
    /// </summary>
    internal IReadOnlyDictionary<string, string>? LostUnits { get; init; }
}

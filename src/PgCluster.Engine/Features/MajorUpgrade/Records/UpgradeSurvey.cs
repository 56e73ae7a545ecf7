namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>What the primary's data requires of the new version.</summary>
/// <param name="Superuser">The role that initdb created. pg_upgrade logs in as that role.</param>
/// <param name="Databases">All but template0.</param>
/// <param name="Slots">All but the temporary ones.</param>
internal sealed record UpgradeSurvey(
    string Superuser, DataFormat Format, IReadOnlyList<SurveyedDatabase> Databases, IReadOnlyList<SurveyedSlot> Slots)
{
    public bool SuperuserCanLogIn { get; init; }

    public int PreparedTransactions { get; init; }

    /// <summary>The roles and databases that have each setting, except for the settings of extensions.</summary>
    public IReadOnlyDictionary<string, string>? StoredSettings { get; init; }

    /// <summary>The values in the configuration files, for the settings whose default or meaning changes in some version.</summary>
    public IReadOnlyDictionary<string, string>? ConfiguredSettings { get; init; }

    /// <summary>The roles and databases that turn standard_conforming_strings off.</summary>
    public IReadOnlyList<string>? NonstandardStrings { get; init; }

    /// <summary>The methods in pg_hba.conf; null from an agent of version 0.4.0, which also lacks the two properties above.</summary>
    public IReadOnlyList<string>? AuthenticationMethods { get; init; }

    /// <summary>The databases whose names pg_restore would convert to the encoding of template1.</summary>
    public IReadOnlyList<string>? ConvertedNames { get; init; }

    /// <summary>The nominal size of the lock table.</summary>
    public long LockSlots { get; init; }

    public bool Archives { get; init; }

    /// <summary>True if the server uses a WAL archive that is not PgCluster's, through a command that does not name the version.</summary>
    public bool HasUnversionedArchive { get; init; }

    /// <summary>True if archive_command calls pgBackRest.</summary>
    public bool ArchivesToStanza { get; init; }

    public bool HasRestoreCommand { get; init; }
}

/// <summary>The options of initdb that both versions must share.</summary>
internal sealed record DataFormat(string Encoding, string Collate, string Ctype, bool HasChecksums, int SegmentMegabytes);

/// <param name="Error">Why the agent could not read the database; null if it could.</param>
internal sealed record SurveyedDatabase(string Name, string? Error = null)
{
    /// <summary>The tables, indexes, sequences and views that users have created.</summary>
    public long Relations { get; init; }

    public long Tables { get; init; }

    public long LargeObjects { get; init; }

    public long CatalogBytes { get; init; }

    /// <summary>The version of each extension.</summary>
    public IReadOnlyDictionary<string, string>? Extensions { get; init; }

    public IReadOnlyList<string>? Libraries { get; init; }

    /// <summary>The objects whose restoration would run an ordinary role's code, each with the function.</summary>
    public IReadOnlyList<string>? OwnerCode { get; init; }

    /// <summary>Whether each subscription is enabled.</summary>
    public IReadOnlyDictionary<string, bool>? Subscriptions { get; init; }

    /// <summary>The version of each ICU locale that the database or one of its indexes uses.</summary>
    public IReadOnlyDictionary<string, string>? IcuLocales { get; init; }
}

/// <param name="Plugin">Null for a physical slot.</param>
internal sealed record SurveyedSlot(string Name, bool IsActive, string? Plugin = null, string? Database = null, bool TwoPhase = false);

/// <summary>One node's test of the programs of another version.</summary>
/// <param name="Extensions">The default version of each available extension; null if the programs could not be run.</param>
internal sealed record VersionTrial(IReadOnlyList<PreflightCheck> Checks, IReadOnlyDictionary<string, string>? Extensions = null);

/// <summary>The request to an agent to upgrade a temporary copy of its primary.</summary>
/// <param name="KeepsServer">True to leave the upgraded server running for the caller's own checks.</param>
internal sealed record RehearsalOrder(string Id, int To, bool WithData, bool KeepsServer);

/// <param name="Seconds">The duration of the work for which clients would wait on this node.</param>
/// <param name="Server">The upgraded server; null unless <see cref="RehearsalOrder.KeepsServer"/> was set.</param>
internal sealed record RehearsalResult(double Seconds, RehearsalServer? Server);

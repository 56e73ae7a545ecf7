namespace PgCluster;

/// <summary>The options of an upgrade to another major version of PostgreSQL.</summary>
public sealed record MajorUpgradeRequest
{
    /// <summary>The new major version.</summary>
    public required int To { get; init; }

    /// <summary>True to run only the checks and the rehearsal.</summary>
    public bool RehearseOnly { get; init; }

    /// <summary>True to omit the rehearsal. The pause is then estimated from the number of objects.</summary>
    public bool SkipRehearsal { get; init; }

    /// <summary>True to rehearse on a base backup instead of the schema alone.</summary>
    public bool WithData { get; init; }

    /// <summary>The reason to record in the history.</summary>
    public string Why { get; init; } = "";

    /// <summary>The requesting user, as user@host.</summary>
    public string Actor { get; init; } = "";

    /// <summary>For a preview, the nodes that get packages before the upgrade is planned again.</summary>
    internal IReadOnlyList<string>? AwaitingPackages { get; init; }
}

/// <summary>The details of a major upgrade or its rehearsal.</summary>
/// <param name="From">The old major version.</param>
/// <param name="To">The new major version.</param>
/// <param name="ExpectedPauseSeconds">How long clients are expected to wait: measured by the rehearsal, or estimated without one.</param>
public sealed record MajorUpgrade(int From, int To, double ExpectedPauseSeconds)
{
    /// <summary>The standby that keeps the old version until the upgrade is completed; null for none.</summary>
    public string? RollbackNode { get; init; }

    /// <summary>The extensions for which the new programs have another version.</summary>
    public IReadOnlyList<ExtensionUpdate> Extensions { get; init => field = ValueList.Of(value ?? []); } =
        ValueList.Empty<ExtensionUpdate>();

    /// <summary>The first ten tables whose ANALYZE fails with the new version, each with its database and the error.</summary>
    public IReadOnlyList<string> UnanalyzedTables { get; init => field = ValueList.Of(value ?? []); } = ValueList.Empty<string>();

    /// <inheritdoc/>
    public override string ToString() => $"PostgreSQL {From} to {To}";
}

/// <summary>An extension that <c>ALTER EXTENSION … UPDATE</c> would change.</summary>
/// <param name="Database">The database in which it is installed.</param>
/// <param name="Name">The extension.</param>
/// <param name="Version">The installed version.</param>
/// <param name="NewVersion">The default version of the new programs.</param>
public sealed record ExtensionUpdate(string Database, string Name, string Version, string NewVersion)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Name} {Version} to {NewVersion} in {Database}";
}

/// <summary>The upgraded temporary server of a rehearsal. It admits the same TCP clients as its node's own server.</summary>
/// <param name="Node">The node on which it runs.</param>
/// <param name="Host">Its address.</param>
/// <param name="Port">Its TCP port.</param>
public sealed record RehearsalServer(string Node, string Host, int Port)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Host}:{Port}";
}

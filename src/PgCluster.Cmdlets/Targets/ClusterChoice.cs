using PgCluster.Client;

namespace PgCluster.Cmdlets;

/// <summary>
/// Chooses the cluster on which a cmdlet acts, from -Connection, -ConfigFile, -Cluster, the input objects and the default session. The help
/// topic about_PgCluster describes the rule. Create it on the pipeline thread.
/// </summary>
internal sealed record ClusterChoice
{
    private readonly PgClusterSession? _default = RunspaceSessions.Current.Default;
    private readonly RunspaceSessions _sessions = RunspaceSessions.Current;

    public PgClusterSession? Connection { get; init; }

    /// <summary>The value of -Cluster.</summary>
    public string? Name { get; init; }

    /// <summary>The full path of -ConfigFile.</summary>
    public string? File { get; init; }

    /// <summary>The clusters of the arguments and of the pipeline object.</summary>
    public IReadOnlyList<ClusterOrigin> Inputs { get; init; } = [];

    /// <summary>True if -Connection was bound to null, which usually comes from a variable that is not set.</summary>
    public bool ConnectionIsNull { get; init; }

    /// <summary>True if the cmdlet neither changes a cluster nor waits for it.</summary>
    public bool IsQuery { get; init; }

    /// <summary>False if the command says nothing about its cluster.</summary>
    public bool IsSpecified => Connection is not null || File is not null || Name is not null || Inputs.Count > 0 || ConnectionIsNull;

    /// <summary>The one cluster of all inputs, or null if none of them names a cluster.</summary>
    public static ClusterOrigin? Common(IEnumerable<ClusterOrigin> inputs)
    {
        // The most specific origin sorts first: one with addresses, then one with a file, then one with only a name.
        var known = inputs.Where(o => o != ObjectOrigins.Lost).OrderBy(o => (o.Addresses is null, o.ConfigFile is null)).ToList();
        return known.Find(o => !o.Matches(known[0])) is { } other
            ? throw Refusal($"the input belongs to different clusters, {known[0]} and {other}", "run the cmdlet once for each cluster")
            : known.FirstOrDefault();
    }

    /// <summary>The session to use, or null if no cluster is specified or connected.</summary>
    /// <param name="open">Opens a configuration file for this command.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: the cluster is ambiguous or in conflict.</exception>
    public PgClusterSession? Resolve(Func<string, PgClusterSession> open)
    {
        if (ConnectionIsNull && !IsQuery)
        {
            throw Refusal("-Connection is null", "pass a session or a cluster name, or omit -Connection to use the default session");
        }

        var specified = OpenSpecified(open);
        if (Common(Name is null ? Inputs : [.. Inputs, Named(Name, specified)]) is not { } origin)
        {
            return specified ?? Default(open);
        }

        // The input or -Cluster names a cluster, and the session must belong to it. The last resorts may belong to another cluster, which
        // causes one of the errors below.
        var session = specified ?? _sessions.Find(origin, preferred: _default) ?? OpenFileOf(origin, open) ?? _default;
        if (session is null || origin.Matches(session.Origin))
        {
            return session;
        }

        if (Connection is not null || File is not null)
        {
            throw Refusal(
                $"the input belongs to cluster {origin}, but cluster {session.Origin} was specified",
                "omit -Connection and -ConfigFile, or pass names instead of objects");
        }

        var remedy = Name?.Contains('*', StringComparison.Ordinal) == true
            ? $"to change clusters by a wildcard, pipe in the output of Get-PgCluster {Name}"
            : "run Connect-PgCluster for that cluster, or put its file into a configuration folder";
        throw Refusal($"{(Name is null ? "the input belongs to" : "-Cluster names")} cluster {origin}, which is not connected", remedy);
    }

    /// <summary>The session that -Connection or -ConfigFile specifies; null if neither does.</summary>
    private PgClusterSession? OpenSpecified(Func<string, PgClusterSession> open)
    {
        // A reference is a closed session that only identifies a file.
        if (Connection is { IsReference: true })
        {
            return open(Connection.ConfigFile!);
        }

        return Connection ?? (File is null ? null : open(File));
    }

    /// <summary>
    /// The origin for a value of -Cluster. A name that was read from an object keeps that object's origin. A typed name is looked up in the
    /// configuration folders, where it may also be a file name, unless a session is specified or one of that name is open.
    /// </summary>
    private ClusterOrigin Named(string name, PgClusterSession? specified)
    {
        if (ObjectOrigins.Of(name) is { } ofObject)
        {
            return ofObject;
        }

        var hasSession = specified is not null || _sessions.Open.Any(s => s.Origin.Matches(new(name)));
        if (!hasSession && ClusterCatalog.Find(name) is { } known)
        {
            return new(known.Name, known.File);
        }

        return new(name);
    }

    /// <summary>
    /// Opens the file of a cluster that is not connected: the origin's own, that of PGCLUSTER_CONFIG_FILE, or one in a configuration
    /// folder. If none fits, it returns the cluster of PGCLUSTER_CONFIG_FILE anyway, or null without that variable.
    /// </summary>
    private static PgClusterSession? OpenFileOf(ClusterOrigin origin, Func<string, PgClusterSession> open)
    {
        if (origin.ConfigFile is { } file)
        {
            return open(file);
        }

        var ambient = FromEnvironment(open);
        if (ambient is not null && origin.Matches(ambient.Origin))
        {
            return ambient;
        }

        return ClusterCatalog.Find(origin.Name) is { } known ? open(known.File) : ambient;
    }

    /// <summary>
    /// The default session, or else the cluster of PGCLUSTER_CONFIG_FILE. If the command tried to specify a cluster and failed, as with a
    /// null -Connection, the default is used with a warning, and is refused if another cluster is connected too.
    /// </summary>
    private PgClusterSession? Default(Func<string, PgClusterSession> open)
    {
        var session = _default ?? FromEnvironment(open);
        if (session is null || !IsSpecified)
        {
            return session;
        }

        var cause = ConnectionIsNull ? "-Connection is null" : "the input has no property Cluster";
        if (_sessions.Open.Any(other => !other.IsSameCluster(session)))
        {
            throw Refusal($"{cause}, and more than one cluster is connected", "specify the cluster with -Connection");
        }

        CmdletPipeline.Current?.Warning($"Using cluster '{session.Cluster}', because {cause}.");
        return session;
    }

    private static PgClusterSession? FromEnvironment(Func<string, PgClusterSession> open) =>
        Environment.GetEnvironmentVariable(ClusterConfiguration.FileVariable) is { Length: > 0 } file ? open(file) : null;

    private static PgClusterException Refusal(string message, string remedy) => new(Reason.InvalidArgument, message) { Remedy = remedy };
}

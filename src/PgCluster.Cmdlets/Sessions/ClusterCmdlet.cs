using System.Management.Automation;
using PgCluster.Client;

namespace PgCluster.Cmdlets;

/// <summary>
/// Base of the cmdlets that work on a cluster. <see cref="ClusterChoice"/> selects the cluster. A session that is opened
/// for the cmdlet is closed with it.
/// </summary>
[Ignores(nameof(ConfigFile), With = nameof(Connection))]
public abstract class ClusterCmdlet : AsyncPgCmdlet
{
    // The sessions that were opened for this cmdlet, by configuration file.
    private readonly Dictionary<string, PgClusterSession> _own = new(StringComparer.Ordinal);

    // The clusters for which the cmdlet has already run. See IsRepetition.
    private readonly List<PgClusterSession> _processed = [];
    private ClusterChoice? _choice;

    // The cluster names of -Cluster for the current record. With more than one, the cmdlet runs once for each.
    private string[] _names = [];
    private PgClusterSession? _session;

    // True if the pipeline object has bound both -ConfigFile and -Name, as a cluster or a playground does. See NamesBelow.
    private bool _recordIsCluster;

    // The parameters on the command line. Any other bound parameter comes from the pipeline.
    private string[] _given = [];

    // That of the running ProcessAsync. Null while the pipeline thread itself opens the sessions, for ParallelReads.
    private CmdletPipeline? _pipeline;

    private ClusterChoice Choice => _choice ?? throw new InvalidOperationException("no cluster has been chosen yet");

    /// <summary>
    /// The clusters to use, as names or as any objects from them. Each must be connected, or have a file in a configuration folder.
    /// The default is the cluster of the input object, and then the default session. See <c>about_PgCluster</c>.
    /// </summary>
    [Parameter(ValueFromPipelineByPropertyName = true)]
    [ValidateNotNull]
    [NameFromObject("cluster")]
    [ArgumentCompleter(typeof(KnownClusterCompleter))]
    public string[]? Cluster { get; set; }

    /// <summary>The cluster to use, as a session from <c>Connect-PgCluster</c> or as a name.</summary>
    [Parameter(ValueFromPipeline = true, ValueFromPipelineByPropertyName = true)]
    [SessionFromName(OpensKnownClusters = true)]
    [ArgumentCompleter(typeof(SessionCompleter))]
    [AllowNull]
    public PgClusterSession? Connection { get; set; }

    /// <summary>
    /// The configuration file of the cluster. The cluster is opened for this command only. <c>-Connection</c> takes precedence.
    /// </summary>
    [Parameter(ValueFromPipelineByPropertyName = true)]
    public string? ConfigFile { get; set; }

    internal override ClusterOrigin? OutputOrigin => _session?.Origin;

    /// <summary>False if the command says nothing about its cluster.</summary>
    private protected bool IsClusterSpecified => Choice.IsSpecified;

    /// <summary>The session of the current record, opened on first use.</summary>
    private protected PgClusterSession Session => _session ??= Resolve(Choice);

    /// <summary>The cluster of the current record.</summary>
    private protected ClusterConnection Client => Session.Use();

    /// <summary>
    /// Returns <paramref name="names"/>, or null if the current record is a cluster or a playground, whose Name would be mistaken for that
    /// of one of its parts. A piped node with its cluster's file still counts as a node.
    /// </summary>
    private protected string[]? NamesBelow(string[]? names) =>
        _recordIsCluster && names is [var name] && name == Session.Cluster ? null : names;

    /// <summary>True if the remaining piped records are processed after one fails.</summary>
    private protected virtual bool ContinuesAfterError => false;

    /// <summary>
    /// True if several clusters may be read at once. <see cref="RunAsync"/> then runs on a copy of the cmdlet for each cluster.
    /// </summary>
    private protected virtual bool ReadsInParallel => MyInvocation.MyCommand is CmdletInfo { Verb: "Get" or "Test" or "Compare" };

    /// <summary>True if a cluster as input selects all its nodes, although the names are mandatory.</summary>
    private protected virtual bool AcceptsWholeCluster => false;

    /// <summary>True if the pipeline object has the values to set, so that the command line may name another cluster for them.</summary>
    private protected virtual bool CopiesInput => false;

    private protected override bool SkipsRecord => MyInvocation.ExpectingInput && CsvRow.IsBlank(CmdletInput.Piped(this));

    private protected CmdletInput Input
    {
        get => field ?? throw new InvalidOperationException("the input has not been read yet");
        private set;
    }

    /// <summary>Does the work for one record.</summary>
    /// <param name="cancellationToken">Cancelled when the cmdlet is stopped, or the output of a query has no consumer.</param>
    protected abstract Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken);

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        _given = [.. MyInvocation.BoundParameters.Keys];
        if (Cluster?.Length > 1 && _given.Contains("Path") && MyInvocation.MyCommand is CmdletInfo { Verb: "Export" or "Update" })
        {
            throw new PgClusterException(Reason.InvalidArgument, "several clusters cannot share one -Path")
            {
                Remedy = "run the cmdlet once for each cluster",
            };
        }
    }

    /// <inheritdoc/>
    protected override void PrepareProcess()
    {
        Input = new(this, _given);
        CsvRow.VerifyHeadings(Input.Record);
        RefuseEmptyCluster();
        Input.VerifyRows();
        var changesNothing = IsQuery || MyInvocation.MyCommand is CmdletInfo { Verb: "Wait" };
        Input.ResolveNames(changesNothing, AcceptsWholeCluster);
        _recordIsCluster = Input.IsPiped(nameof(ConfigFile)) && Input.IsPiped("Name");

        // The cluster of the input normally selects the cluster to use. If the input is copied to a cluster that the command line names,
        // its own cluster is ignored. A piped property Cluster is ignored if Input.Origins has the same fact with more detail.
        var isCopied = CopiesInput && _given.Intersect(CmdletInput.ClusterParameters).Any();
        _names = Input.IsPiped(nameof(Cluster)) && Input.Origins.Count > 0 ? [] : Cluster ?? [];
        if (ReadsInParallel && !Input.IsPiped(nameof(Cluster)))
        {
            _names = [.. _names.SelectMany(ExpandWildcard)];
        }

        _choice = new()
        {
            Connection = Connection,
            ConnectionIsNull = Connection is null && MyInvocation.BoundParameters.ContainsKey(nameof(Connection)),
            File = string.IsNullOrEmpty(ConfigFile) ? null : GetUnresolvedProviderPathFromPSPath(ConfigFile),
            Name = _names.FirstOrDefault(),
            Inputs = isCopied ? [] : Input.Origins,
            IsQuery = IsQuery,
        };
    }

    /// <inheritdoc/>
    protected sealed override async Task ProcessAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        _pipeline = pipeline;

        if (_names.Length <= 1)
        {
            await RunInAsync(session: null, pipeline, cancellationToken);
            return;
        }

        foreach (var session in ResolveList())
        {
            await RunInAsync(session, pipeline, cancellationToken);
        }
    }

    private protected override IReadOnlyList<Func<CmdletPipeline, CancellationToken, Task>>? ParallelReads()
    {
        if (!ReadsInParallel)
        {
            return null;
        }

        _pipeline = null;
        if (_names.Length > 1)
        {
            var failures = TakeUnreadableMatches();
            return [.. failures.Select(ReportOf), .. ResolveList().Select(ReadOf)];
        }

        if (Input.IsCluster && MayReadAhead && TryResolve() is { } session)
        {
            return [ReadOf(session)];
        }

        return null;
    }

    /// <inheritdoc/>
    protected override async ValueTask CloseAsync()
    {
        foreach (var session in _own.Values)
        {
            await session.CloseAsync();
        }

        _own.Clear();
    }

    /// <summary>A session that is closed with the cmdlet.</summary>
    private protected PgClusterSession OpenOwn(string file)
    {
        if (!_own.TryGetValue(file, out var session))
        {
            session = PgClusterSession.Open(file);
            _own.Add(file, session);
            var message = $"Opened cluster '{session.Cluster}' from {file} for this command.";
            if (_pipeline is null)
            {
                WriteVerbose(VisibleText.Of(message));
            }
            else
            {
                _pipeline.Verbose(message);
            }
        }

        return session;
    }

    /// <summary>
    /// The nodes that <paramref name="names"/> match, as the cluster spells them. An unknown exact name throws before any node is changed.
    /// </summary>
    private protected async Task<List<string>> NodesNamedAsync(string[]? names, CancellationToken cancellationToken)
    {
        var (found, missing) = NamePattern.Select(await Client.GetNodeNamesAsync(cancellationToken), names, n => n, !IsQuery);
        return missing is [var unknown, ..] ? throw NoSuchNode(unknown) : found;
    }

    /// <summary>
    /// Runs an action for each node that <paramref name="names"/> match. A single exact name is not looked up, because the operation gives
    /// a more specific error.
    /// </summary>
    private protected async Task EachNodeAsync(string[] names, Func<string, Task> action, CancellationToken cancellationToken)
    {
        foreach (var name in names is [var only] && !WildcardPattern.ContainsWildcardCharacters(only)
            ? [Spelled(only)]
            : await NodesNamedAsync(names, cancellationToken))
        {
            await action(name);
        }
    }

    /// <summary>A node's name as the cluster spells it; as typed when the session knows no such node.</summary>
    private protected string Spelled(string typed) =>
        Session.Nodes.Contains(typed)
            ? typed
            : Session.Nodes.FirstOrDefault(n => n.Equals(typed, StringComparison.OrdinalIgnoreCase), typed);

    private protected PgClusterException NoSuchNode(string name) =>
        new(Reason.NodeNotFound, $"cluster '{Session.Cluster}' has no node '{name}' (available: {string.Join(", ", Session.Nodes)})")
        {
            Target = name
        };

    /// <summary>A row with one more property, for the heading of its view.</summary>
    private protected static PSObject Noted(object row, string name, object value)
    {
        var noted = PSObject.AsPSObject(row);
        noted.Properties.Add(new PSNoteProperty(name, value));
        return noted;
    }

    /// <summary>
    /// Refuses an empty -Cluster or -ConfigFile, which would otherwise select the default cluster. A validation attribute cannot do this:
    /// it would let the other rows of the input run, and would refuse the objects of a cluster that has no file.
    /// </summary>
    private void RefuseEmptyCluster()
    {
        // An object of a cluster that was opened without a file has an empty ConfigFile. Its origin still identifies that cluster.
        var isFileEmpty = MyInvocation.BoundParameters.ContainsKey(nameof(ConfigFile)) && string.IsNullOrEmpty(ConfigFile);
        var lacksFile = isFileEmpty && !(Input.IsPiped(nameof(ConfigFile)) && ObjectOrigins.Of(Input.Record) is not null);
        if (lacksFile || Cluster is [] || Cluster?.Contains("") == true)
        {
            var parameter = lacksFile ? nameof(ConfigFile) : nameof(Cluster);
            if (Input.IsPiped(parameter))
            {
                throw new PgClusterException(Reason.InvalidArgument, $"the column {parameter} is empty in a row of the input; fill it in");
            }

            throw new PgClusterException(Reason.InvalidArgument, $"-{parameter} is empty")
            {
                Remedy = "specify the cluster",
            };
        }
    }

    /// <summary>The names of the connected and known clusters that match a pattern. Any other name is returned as it is.</summary>
    private IEnumerable<string> ExpandWildcard(string name)
    {
        if (!WildcardPattern.ContainsWildcardCharacters(name))
        {
            return [name];
        }

        var pattern = new WildcardPattern(name, WildcardOptions.IgnoreCase | WildcardOptions.CultureInvariant);
        var connected = Sessions.Open.Select(session => session.Cluster).Where(pattern.IsMatch);
        var known = ClusterCatalog.Read().Where(one => pattern.IsMatch(one.Name) || pattern.IsMatch(one.FileName));
        string[] names = [.. connected.Union(known.Select(one => one.FileName)).Order(StringComparer.OrdinalIgnoreCase)];
        if (names.Length == 0)
        {
            throw new PgClusterException(Reason.InvalidArgument, $"no cluster matches '{name}'")
            {
                Remedy = "run Connect-PgCluster, or put the clusters' files into a configuration folder",
            };
        }

        return names;
    }

    /// <summary>
    /// Removes the clusters that a wildcard has matched and whose files cannot be opened, and returns their errors. One such file must not
    /// hide the state of the other clusters.
    /// </summary>
    private List<PgClusterException> TakeUnreadableMatches()
    {
        List<PgClusterException> failures = [];
        foreach (var name in _names.Except(Cluster ?? []).ToList())
        {
            try
            {
                Resolve(Choice with { Name = name });
            }
            catch (PgClusterException e) when (e.Reason == Reason.InvalidConfiguration)
            {
                failures.Add(e);
                _names = [.. _names.Where(other => other != name)];
            }
        }

        return failures;
    }

    private static Func<CmdletPipeline, CancellationToken, Task> ReportOf(PgClusterException failure) =>
        async (pipeline, _) => await pipeline.WriteErrorAsync(ErrorTable.ToRecord(failure));

    /// <summary>The work for one cluster. The copy keeps the parameters of the current record while PowerShell binds the next.</summary>
    private Func<CmdletPipeline, CancellationToken, Task> ReadOf(PgClusterSession session)
    {
        if (IsRepetition(session))
        {
            return static (_, _) => Task.CompletedTask;
        }

        var copy = (ClusterCmdlet)MemberwiseClone();
        copy._session = session;
        return async (pipeline, cancellationToken) =>
        {
            pipeline.Origin = session.Origin;
            try
            {
                await copy.RunAsync(pipeline, cancellationToken);
            }
            catch (PgClusterException e) when (ContinuesAfterError)
            {
                await pipeline.WriteErrorAsync(ErrorTable.ToRecord(e));
            }
        };
    }

    /// <summary>Null if the cluster of the current record cannot be opened. <see cref="ProcessAsync"/> then reports why.</summary>
    private PgClusterSession? TryResolve()
    {
        try
        {
            return Resolve(Choice);
        }
        catch (Exception e) when (e is PgClusterException or PgCmdletException)
        {
            return null;
        }
    }

    /// <param name="session">Null to open the session when it is first used.</param>
    private async Task RunInAsync(PgClusterSession? session, CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        _session = session;
        try
        {
            if (!IsRepetition(session))
            {
                await RunAsync(pipeline, cancellationToken);
            }
        }
        catch (PgClusterException e) when (ContinuesAfterError && (MyInvocation.ExpectingInput || session is not null))
        {
            // More work may follow: further records or, if a session was passed in, the other clusters of the list in -Cluster.
            await pipeline.WriteErrorAsync(ErrorTable.ToRecord(e));
        }
        finally
        {
            _session = null;
        }
    }

    /// <summary>
    /// True if the cmdlet has already run for this record's cluster. Three piped nodes that only select their cluster cause one run. So
    /// does one cluster that is piped in through several files or sessions. Only the same session, piped in again as a whole cluster, runs
    /// again.
    /// </summary>
    /// <param name="session">Null for that of the current record.</param>
    private bool IsRepetition(PgClusterSession? session)
    {
        if (!Input.SelectsOnlyItsCluster && !Input.IsCluster)
        {
            return false;
        }

        session ??= Session;
        var earlier = _processed.Find(session.IsSameCluster);
        if (earlier is null)
        {
            _processed.Add(session);
            return false;
        }

        var isRequestedAgain = !Input.SelectsOnlyItsCluster && earlier == session;
        return !isRequestedAgain;
    }

    /// <summary>Opens every cluster of a list, so that a wrong name is reported before any change.</summary>
    private PgClusterSession[] ResolveList()
    {
        var sessions = _names.Select(name => Resolve(Choice with { Name = name })).ToList();
        return [.. sessions.Where((session, index) => sessions.FindIndex(session.IsSameCluster) == index)];
    }

    private PgClusterSession Resolve(ClusterChoice choice)
    {
        if (_given.Contains(nameof(ConfigFile)) && Input.IsPiped(nameof(Connection)) && Connection is { } piped)
        {
            // A piped session is input like any other, so it must agree with -ConfigFile. This call only throws if it does not.
            _ = (choice with { Connection = null, Inputs = [piped.Origin] }).Resolve(OpenOwn);
        }

        if (choice.Resolve(OpenOwn) is { } session)
        {
            return session;
        }

        var cause = choice.Name is null
            ? "no cluster is connected or specified"
            : $"cluster '{choice.Name}' is not connected, and no configuration folder has it";
        throw ErrorTable.Own(ErrorTable.NotConnected, cause);
    }
}

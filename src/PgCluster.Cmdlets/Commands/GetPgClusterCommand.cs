using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns a status summary of one or more clusters.</summary>
[Cmdlet(VerbsCommon.Get, "PgCluster")]
[OutputType(typeof(ClusterSummary))]
public sealed class GetPgClusterCommand : ClusterCmdlet
{
    private const int ActivityId = 7311;

    // RunAsync collects the clusters, and EndAsync queries them in parallel.
    private readonly List<PgClusterSession> _chosen = [];

    /// <summary>
    /// The names of clusters that are connected or have a file in a configuration folder (see <c>Connect-PgCluster</c>). The clusters are
    /// queried in parallel, and the least healthy is listed first. An unreadable file causes an error, but the other clusters are still
    /// returned.
    /// </summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [ArgumentCompleter(typeof(KnownClusterCompleter))]
    public string[]? Name { get; set; }

    /// <summary>The maximum number of clusters to query in parallel.</summary>
    [Parameter]
    [ValidateRange(1, 1024)]
    [Number]
    public int ThrottleLimit { get; set; } = 64;

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    // EndAsync has its own parallel loop, because it sorts the clusters.
    private protected override bool ReadsInParallel => false;

    private bool HasPipelineVariable => MyInvocation.BoundParameters.ContainsKey("PipelineVariable");

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        if (Name is not null && ((Connection, ConfigFile, Cluster) is not (null, null, null) || MyInvocation.ExpectingInput))
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                "-Name cannot be combined with -Cluster, -Connection, -ConfigFile or pipeline input")
            { Remedy = "specify only one of them" };
        }
    }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (Name is null)
        {
            Choose(Session);
            return;
        }

        foreach (var open in Name.SelectMany(Matches))
        {
            try
            {
                Choose(open());
            }
            catch (PgClusterException e)
            {
                await pipeline.WriteErrorAsync(ErrorTable.ToRecord(e));
            }
        }
    }

    /// <inheritdoc/>
    protected override async Task EndAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var answers = new ClusterSummary?[_chosen.Count];
        var asking = Parallel.ForAsync(
            0, answers.Length, new ParallelOptions { MaxDegreeOfParallelism = ThrottleLimit, CancellationToken = cancellationToken },
            async (i, token) =>
            {
                var session = _chosen[i];
                pipeline.Verbose($"Querying etcd and the agents of cluster '{session.Cluster}'.");
                try
                {
                    answers[i] = await session.Use().GetClusterAsync(token);
                    ObjectOrigins.Mark(answers[i], session.Origin);
                }
                catch (PgClusterException e) when (Name is not null || answers.Length > 1)
                {
                    await pipeline.WriteErrorAsync(ErrorTable.ToRecord(
                        new PgClusterException(e.Reason, $"cluster '{session.Cluster}': {e.Message}", e) { Target = session.Cluster }));
                }
            });
        while (await Task.WhenAny(asking, Task.Delay(TimeSpan.FromSeconds(1), CancellationToken.None)) != asking)
        {
            pipeline.Progress(new ProgressRecord(
                ActivityId, "Querying etcd and the agents",
                $"Waiting for {string.Join(", ", _chosen.Where((_, i) => answers[i] is null))}"));
        }

        await asking;
        var found = answers.OfType<ClusterSummary>();

        // The table's heading shows how much data a failover could lose: once if all clusters agree, and otherwise one line for each group.
        ViewHeading.Set(found, found.GroupBy(c => c.DataLossBound).ToList() switch
        {
            [var same] => same.Key,
            var bounds => string.Concat(bounds.Select(same => $"\n{string.Join(", ", same)}: {same.Key}")),
        });
        if (Name is not null)
        {
            found = found.OrderByDescending(Trouble).ThenBy(c => c.Name, StringComparer.OrdinalIgnoreCase);
        }

        // The next cmdlet may read these clusters in parallel, unless a later command expects a pipeline variable to keep step with it.
        await pipeline.AskAsync(_ => Sessions.ListingPosition = HasPipelineVariable ? null : MyInvocation.PipelinePosition);
        try
        {
            foreach (var cluster in found)
            {
                await pipeline.WriteAsync(cluster);
            }

            await pipeline.WaitForTurnAsync();
        }
        finally
        {
            Sessions.ListingPosition = null;
        }
    }

    private void Choose(PgClusterSession session)
    {
        if (!_chosen.Exists(session.IsSameCluster))
        {
            _chosen.Add(session);
        }
    }

    /// <summary>A sort key that is greater for a less healthy cluster. Its most serious problems come first.</summary>
    private static (bool, bool, int, bool, bool, int) Trouble(ClusterSummary c) =>
        (c.Primary is null, !c.Quorum, c.Nodes - c.NodesRunning, c.PoolersPaused > 0, c.Suspension is not null, c.SuspendedNodes.Count);

    /// <summary>
    /// A session factory for each cluster that a name matches. An open session is preferred, because it may have options that its file
    /// lacks.
    /// </summary>
    private IEnumerable<Func<PgClusterSession>> Matches(string name)
    {
        var pattern = new WildcardPattern(name, WildcardOptions.IgnoreCase | WildcardOptions.CultureInvariant);
        var connected = Sessions.Open.Where(s => pattern.IsMatch(s.Cluster));
        if (!WildcardPattern.ContainsWildcardCharacters(name))
        {
            yield return () => Sessions.Find(new(name)) ?? OpenOwn(ClusterCatalog.FileOf(name));
            yield break;
        }

        foreach (var session in connected)
        {
            yield return () => session;
        }

        foreach (var known in ClusterCatalog.Read().Where(k => pattern.IsMatch(k.Name) || pattern.IsMatch(k.FileName)))
        {
            yield return () => Sessions.Open.FirstOrDefault(s => s.ConfigFile == known.File) ?? OpenOwn(known.File);
        }
    }
}

using PgCluster.Engine.Access;
using PgCluster.Engine.Operations;

namespace PgCluster.Hosts;

/// <summary>The operations of the cluster that run as steps of an operation on hosts. Each does only what is left to do.</summary>
internal sealed class ClusterTasks(ClusterFolder folder, HostRequest request, TimeProvider time)
{
    // Limits the commits that are lost together with all hosts.
    private const string ArchiveTimeout = "1min";

    private static readonly TimeSpan SettleTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromMinutes(10);

    /// <summary>Connects with the directory's present files.</summary>
    public async Task<T> UseAsync<T>(Func<ClusterConnection, Task<T>> action)
    {
        await using var cluster = ClusterConnection.Open(folder.ConfigFile);
        return await action(cluster);
    }

    /// <summary>Runs an operation as soon as its checks pass.</summary>
    /// <param name="prepare">Returns null if there is nothing to do.</param>
    /// <returns>Its report; null if there was nothing to do.</returns>
    public async Task<OperationReport?> RunAsync(Func<ClusterConnection, Task<IOperation?>> prepare, CancellationToken cancellationToken)
    {
        await using var cluster = ClusterConnection.Open(folder.ConfigFile);
        OperationReport? report = null;
        await time.UntilAsync(SettleTimeout, TryAsync, cancellationToken);
        return report;

        // Returns null when the work is done. UntilAsync repeats it while it returns an error, and throws that at the timeout.
        async Task<PgClusterException?> TryAsync()
        {
            if (await prepare(cluster) is not { Plan.HasNothingToDo: false } operation)
            {
                return null;
            }

            if (operation.Plan.Refusal is { } refusal)
            {
                return refusal;
            }

            report = await operation.RunAsync(null, cancellationToken);
            return ErrorOf(report);
        }
    }

    /// <summary>Waits until nodes are ready.</summary>
    /// <param name="nodes">Null for all nodes.</param>
    /// <param name="timeout">Null for ten minutes.</param>
    public Task<IReadOnlyList<ClusterNode>> WaitAsync(IReadOnlyCollection<string>? nodes, TimeSpan? timeout, CancellationToken token) =>
        UseAsync(cluster => cluster.WaitForNodesAsync(nodes, NodeCondition.Ready, timeout ?? ReadyTimeout, null, token));

    public Task InitializeAsync(bool isNew, CancellationToken token) => RunAsync(
        async cluster => await cluster.IsInitializedAsync(token)
            ? null
            : await cluster.PrepareAsync(new InitializeRequest { New = isNew, Why = request.Why, Actor = request.Actor }, token),
        token);

    /// <summary>Waits until only the former manager keeps the agents from adopting the servers.</summary>
    public Task CheckAdoptionAsync(CancellationToken token) => time.UntilAsync(SettleTimeout, () => UseAsync(async cluster =>
    {
        if (await cluster.IsInitializedAsync(token))
        {
            return null;
        }

        var adoption = await cluster.PrepareAsync(new InitializeRequest { Why = request.Why, Actor = request.Actor }, token);
        var failed = adoption.Plan.Checks.FirstOrDefault(check => check is { Status: CheckStatus.Failed, Name: not "NoOtherManager" });
        return failed is null ? null : new PgClusterException(failed.Reason, failed.InOneLine());
    }), token);

    /// <summary>Records the settings and the access rules that the servers have now as those of the cluster.</summary>
    public Task ImportRunningAsync(CancellationToken token) => RunAsync(
        async cluster => await cluster.PrepareAsync(
            new SettingsRequest
            {
                Values = new Dictionary<string, string?>(), AddRules = [], NoRestart = true, Why = request.Why, Actor = request.Actor,
            },
            token),
        token);

    public Task SetAsync(Dictionary<string, string?> values, CancellationToken token) => RunAsync(
        async cluster => await cluster.PrepareAsync(
            new SettingsRequest { Values = values, NoRestart = true, Why = request.Why, Actor = request.Actor }, token),
        token);

    /// <summary>Merges a settings file. A refusal is final, because only an edit can correct it.</summary>
    public Task ImportAsync(string text, CancellationToken token) => UseAsync(async cluster =>
    {
        var import = await cluster.PrepareAsync(
            new SettingsRequest { FileText = text, Merge = true, NoRestart = true, Why = request.Why, Actor = request.Actor }, token);
        if (!import.Plan.HasNothingToDo && ErrorOf(await import.RunAsync(null, token)) is { } error)
        {
            throw error;
        }

        return import;
    });

    /// <summary>
    /// The locales and extensions that the databases need. The agents report them after they have tested whether their node can serve the
    /// applications. Results of earlier tests are reused. Null if no node has a result.
    /// </summary>
    public Task<DatabaseNeeds?> ReadNeedsAsync(CancellationToken token) => UseAsync(async cluster =>
    {
        var view = await cluster.TryServingAsync(TrialScope.Unproven, token);
        var needs = view.Nodes.Select(node => node.Serving?.Needs).OfType<DatabaseNeeds>().ToArray();
        return needs.Length > 0 ? DatabaseNeeds.Of(needs) : null;
    });

    public Task<string> VerifyServingAsync(string node, CancellationToken token) =>
        UseAsync(async cluster => ServingChecks.Require(await cluster.TryServingAsync(TrialScope.All, token), node));

    public Task RestartPendingAsync(CancellationToken token) => RunAsync(
        async cluster =>
            await cluster.PrepareAsync(new RestartRequest { PendingOnly = true, Why = request.Why, Actor = request.Actor }, token),
        token);

    /// <summary>
    /// Sets archive_timeout if it is off, and restarts the servers until archive_mode is on. The agents set archive_mode themselves as soon
    /// as they have a repository.
    /// </summary>
    public async Task EnableArchivingAsync(CancellationToken token)
    {
        if ((await ValuesAsync("archive_timeout", token)).All(value => value is "0" or "0s"))
        {
            await SetAsync(new() { ["archive_timeout"] = ArchiveTimeout }, token);
        }

        await time.UntilAsync(ReadyTimeout, async () =>
        {
            if (!await IsArchivingAsync(token))
            {
                await RestartPendingAsync(token);
            }

            return await IsArchivingAsync(token) ? null : new(Reason.StepTimeout, "archive_mode is still off; run Test-PgCluster");
        }, token);
    }

    /// <summary>
    /// Takes the first backup. The leader starts a full backup in an empty repository, so this asks for an incremental one, which follows
    /// that backup or becomes the full one itself.
    /// </summary>
    public Task BackUpAsync(CancellationToken token) =>
        UseAsync(cluster => cluster.Backups.BackUpAsync(BackupType.Incremental, null, token));

    public Task MovePrimaryFromAsync(string node, CancellationToken token) => RunAsync(
        async cluster => (await cluster.GetClusterAsync(token)).Primary == node
            ? await cluster.PrepareAsync(new FailoverRequest { Why = $"{node} is being replaced", Actor = request.Actor }, token)
            : null,
        token);

    private async Task<bool> IsArchivingAsync(CancellationToken token) => !(await ValuesAsync("archive_mode", token)).Contains("off");

    private Task<string?[]> ValuesAsync(string name, CancellationToken token) => UseAsync(async cluster =>
        (await cluster.Settings.ListAsync(token)).Settings.Where(setting => setting.Name == name).Select(string? (s) => s.Value).ToArray());

    private static PgClusterException? ErrorOf(OperationReport report) => report.Outcome == OperationOutcome.Succeeded
        ? null
        : new PgClusterException(report.ErrorReason ?? Reason.RolledBack, report.Error ?? $"{report.Kind} had the outcome {report.Outcome}")
        {
            Remedy = report.Remedy,
        };
}

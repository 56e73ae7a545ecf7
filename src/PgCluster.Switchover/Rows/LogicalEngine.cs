using Npgsql.Replication;

namespace PgCluster.Switchover;

/// <summary>
/// PostgreSQL's own logical replication. The first copy is ours, in parallel and in one snapshot, which the slot begins at; what changed
/// since is applied by a subscription. Tables left over from an interrupted copy are copied by PostgreSQL itself, whose own slots fill the
/// time between.
/// </summary>
/// <param name="databases">Source and target; in a rollback they have changed places.</param>
/// <param name="catalog">The source's.</param>
/// <param name="options">What the user asked for; its URIs are those of <paramref name="databases"/>.</param>
/// <param name="links">Names of this run's links.</param>
internal sealed class LogicalEngine(
    SwitchoverDatabases databases, SwitchoverCatalog catalog, SwitchoverOptions options, RunLinks links, TimeProvider time) : IDataEngine
{
    private readonly SwitchoverCatalog _catalog = catalog;
    private readonly LogicalLink _link = new LogicalLink(links.Forward, databases.Source, databases.Target);
    private readonly LogicalLink _back = new LogicalLink(links.Back, databases.Target, databases.Source);
    private LogicalReplicationConnection? _slotOwner;
    private string? _snapshot;

    public async Task<string> TrackAsync(CancellationToken cancellationToken)
    {
        if (links.Flowing)
        {
            return $"replication through slot {_link.Name} is already set up and is "
                + $"{await _link.GetLagAsync(cancellationToken).ConfigureAwait(false)} bytes behind";
        }

        var whole = await ReplicaIdentities.EnsureAsync(databases.Source, _catalog.Tables, time, cancellationToken).ConfigureAwait(false);
        if (await _link.KeepsChangesAsync(cancellationToken).ConfigureAwait(false))
        {
            return $"reusing slot {_link.Name} of the interrupted move";
        }

        await ForgetCopyAsync(cancellationToken).ConfigureAwait(false);
        await _link.PublishAsync(_catalog.Tables, cancellationToken).ConfigureAwait(false);
        var witness = await SlotWitness.CallAsync(databases.Source, _link.Name, cancellationToken).ConfigureAwait(false);
        await using var witnessGuard = witness.ConfigureAwait(false);

        // The snapshot it exports lasts as long as this connection does nothing else.
        var settings = SwitchoverDatabases.SettingsOf(databases.SourceUri);
        (settings.Host, settings.Port) = await SwitchoverDatabases.ServerOfAsync(databases.SourceUri, databases.Source, cancellationToken)
            .ConfigureAwait(false);
        settings.TargetSessionAttributes = null;
        settings.Options = SessionDefaults.Options(
            databases.SourceUri, await Sql.MajorAsync(databases.Source, cancellationToken).ConfigureAwait(false));
        settings.ApplicationName = await Sql.ScalarAsync(databases.Source, "SHOW application_name", cancellationToken)
            .ConfigureAwait(false);

        // A new slot waits for the server's open transactions, however long they take.
        settings.CommandTimeout = 0;
        _slotOwner = new LogicalReplicationConnection(settings.ConnectionString);
        await _slotOwner.Open(cancellationToken).ConfigureAwait(false);
        var slot = await _slotOwner.CreatePgOutputReplicationSlot(
            _link.Name, slotSnapshotInitMode: LogicalSlotSnapshotInitMode.Export, cancellationToken: cancellationToken)
            .ConfigureAwait(false);
        await witness.TestifyAsync(_link.Name, cancellationToken).ConfigureAwait(false);
        _snapshot = slot.SnapshotName;
        return Invariant($"created slot {_link.Name} at {slot.ConsistentPoint} and published {_catalog.Tables.Count} tables")
            + (whole > 0 ? Invariant($", {whole} of them with REPLICA IDENTITY FULL") : "");
    }

    public async Task<string> CopyAsync(IProgress<SwitchoverProgress> progress, CancellationToken cancellationToken)
    {
        if (_snapshot is null)
        {
            return await CopyRestAsync(cancellationToken).ConfigureAwait(false);
        }

        var copied = await new TableCopier(databases, time).CopyAsync(
            _catalog,
            new TableCopyRequest { Run = links.RunId, Jobs = options.Jobs, Snapshot = _snapshot, Truncate = options.TruncateTarget },
            progress, cancellationToken)
            .ConfigureAwait(false);
        await ReleaseSnapshotAsync().ConfigureAwait(false);
        return Invariant($"{copied.Tables} tables, {copied.Rows} rows, {copied.Bytes} bytes copied in {copied.ElapsedSeconds:0.0} s");
    }

    public async Task<string> CatchUpAsync(CancellationToken cancellationToken)
    {
        // In a rollback it is there already, unless the run before died between its flip and its end.
        await SubscribeAsync(cancellationToken).ConfigureAwait(false);
        var began = time.GetTimestamp();
        var lag = await _link.CatchUpAsync(options.MaxLag, time, cancellationToken).ConfigureAwait(false);

        // The lag counts only what was confirmed: this proves that changes arrive.
        await _link.SettleAsync(time, cancellationToken).ConfigureAwait(false);
        if (options.WayBack)
        {
            await ReplicaIdentities.EnsureAsync(databases.Target, _catalog.Tables, time, cancellationToken).ConfigureAwait(false);
            await _back.PublishAsync(_catalog.Tables, cancellationToken).ConfigureAwait(false);
            await _back.PrepareSubscriberAsync(_catalog.Tables, time, cancellationToken).ConfigureAwait(false);
            await _back.PrepareSlotAsync(cancellationToken).ConfigureAwait(false);
        }

        return Invariant($"the target is {lag} bytes behind after {time.GetElapsedTime(began).TotalSeconds:0.0} s");
    }

    public Task<long> GetLagAsync(CancellationToken cancellationToken) => _link.GetLagAsync(cancellationToken);

    public async Task<string> DrainAsync(CancellationToken cancellationToken)
    {
        var took = await _link.SettleAsync(time, cancellationToken).ConfigureAwait(false);
        return Invariant($"the target applied the last commit after {took.TotalMilliseconds:0} ms");
    }

    public async Task<string> TurnAsync(CancellationToken cancellationToken)
    {
        await _link.DisableAsync(cancellationToken).ConfigureAwait(false);
        if (!options.WayBack)
        {
            return "reverse replication is turned off";
        }

        await _back.KeepFromNowAsync(cancellationToken).ConfigureAwait(false);
        return $"slot {_back.Name} now retains the target's changes for a rollback";
    }

    public async Task<string> TurnBackAsync(CancellationToken cancellationToken)
    {
        await SubscribeAsync(cancellationToken).ConfigureAwait(false);
        return $"subscription {_link.Name} is enabled again";
    }

    public async Task<string> FlowBackAsync(CancellationToken cancellationToken)
    {
        await _link.RemoveAsync(time, cancellationToken).ConfigureAwait(false);
        if (!options.WayBack)
        {
            await ReplicaIdentities.RestoreAsync(databases.Source, time, cancellationToken).ConfigureAwait(false);
            return "publication, slot and subscription removed";
        }

        await _back.ForgetPreparedAsync(cancellationToken).ConfigureAwait(false);
        await _back.SubscribeAsync(databases.TargetUri.ReachedBy(options.TargetUriForSource), _catalog.Tables, time, cancellationToken)
            .ConfigureAwait(false);
        return $"subscription {_back.Name} replicates from the new database to the old one";
    }

    public async Task<string> AbandonAsync(CancellationToken cancellationToken)
    {
        await ReleaseSnapshotAsync().ConfigureAwait(false);
        await _back.RemoveAsync(time, cancellationToken).ConfigureAwait(false);
        if (links.Flowing)
        {
            // A rollback that did not happen: the old database goes on following the new one.
            await SubscribeAsync(cancellationToken).ConfigureAwait(false);
            return $"subscription {_link.Name} continues to replicate";
        }

        await _link.RemoveAsync(time, cancellationToken).ConfigureAwait(false);
        await ReplicaIdentities.RestoreAsync(databases.Target, time, cancellationToken).ConfigureAwait(false);
        await ReplicaIdentities.RestoreAsync(databases.Source, time, cancellationToken).ConfigureAwait(false);
        return "publication, slot and subscription removed";
    }

    public async ValueTask DisposeAsync() => await ReleaseSnapshotAsync().ConfigureAwait(false);

    /// <summary>
    /// An interrupted run's snapshot is gone, and with it the moment its slot began at. Tables that were done by then stay, and their
    /// changes are in the slot; the others come from PostgreSQL's own table synchronization.
    /// </summary>
    private async Task<string> CopyRestAsync(CancellationToken cancellationToken)
    {
        var done = await _link.HasSubscriptionAsync(cancellationToken).ConfigureAwait(false)
            ? await _link.SubscribedTablesAsync(cancellationToken).ConfigureAwait(false)
            : await Sql.OnAsync(
                databases.Target, target => TableCopier.ReadCompleteAsync(target, links.RunId, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        var rest = _catalog.Tables.Where(t => !done.Contains(t.Name)).ToList();
        await EmptyAsync(rest, cancellationToken).ConfigureAwait(false);
        if (options.CopySchema)
        {
            // No update can be applied before the keys are there.
            using var schema = new SchemaTransfer(databases, options, null, time);
            await schema.KeysAsync(cancellationToken).ConfigureAwait(false);
        }

        if (rest.Count > 0)
        {
            await _link.KeepNamesAsync(_catalog.Tables, time, cancellationToken).ConfigureAwait(false);
        }

        // A new subscription takes the published tables for copied, and copies those that are published later.
        await _link.PublishOnlyAsync(_catalog.Tables.Where(t => done.Contains(t.Name)), cancellationToken).ConfigureAwait(false);
        await SubscribeAsync(cancellationToken).ConfigureAwait(false);
        await _link.PublishOnlyAsync(_catalog.Tables, cancellationToken).ConfigureAwait(false);
        await _link.RefreshAsync(time, cancellationToken).ConfigureAwait(false);
        if (options.CopySchema)
        {
            // Constraints come next, and need what was corrected since they failed. So do triggers, which are muted only when all are
            // there.
            await _link.SettleAsync(time, cancellationToken).ConfigureAwait(false);
            await _link.HaltAsync(time, cancellationToken).ConfigureAwait(false);
        }

        return rest.Count == 0
            ? "all tables were copied before the interruption"
            : Invariant($"{_catalog.Tables.Count - rest.Count} tables were copied before the interruption; ")
                + Invariant($"table synchronization workers copied the other {rest.Count}");
    }

    /// <summary>An earlier copy is of no use once its slot was dropped or has lost its WAL: nobody knows what has changed since.</summary>
    private async Task ForgetCopyAsync(CancellationToken cancellationToken)
    {
        if (await _link.HasSubscriptionAsync(cancellationToken).ConfigureAwait(false))
        {
            // The copier empties only what it has filled itself.
            await _link.HaltAsync(time, cancellationToken).ConfigureAwait(false);
            await EmptyAsync(_catalog.Tables, cancellationToken).ConfigureAwait(false);
        }

        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await TableCopier.ForgetAsync(target, links.RunId, [.. _catalog.Tables.Select(t => t.Name)], cancellationToken)
            .ConfigureAwait(false);
        await _link.RemoveAsync(time, cancellationToken).ConfigureAwait(false);
    }

    private async Task EmptyAsync(IEnumerable<SwitchoverTable> tables, CancellationToken cancellationToken)
    {
        var target = await databases.Target.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        await using var guard = target.ConfigureAwait(false);
        await SwitchoverSession.BeginApplyAsync(target, durable: true, cancellationToken).ConfigureAwait(false);
        var writer = new OwnerWriter(target);
        await TargetTables.TruncateAsync(writer, [.. tables.Select(t => t.Name)], cancellationToken).ConfigureAwait(false);
        await writer.CommitAsync(cancellationToken).ConfigureAwait(false);
    }

    private Task SubscribeAsync(CancellationToken cancellationToken) =>
        _link.SubscribeAsync(databases.SourceUri.ReachedBy(options.SourceUriForTarget), _catalog.Tables, time, cancellationToken);

    private async Task ReleaseSnapshotAsync()
    {
        if (_slotOwner is { } owner)
        {
            _slotOwner = null;
            _snapshot = null;
            await owner.DisposeAsync().ConfigureAwait(false);
        }
    }
}

/// <summary>
/// How the flows of a switchover are named: by its id and where they lead, the same whether the application goes there for the first time,
/// back, or there again, so that a way that failed can be tried again.
/// </summary>
/// <param name="RunId">The switchover.</param>
/// <param name="Forward">The flow from the run's source to its target.</param>
/// <param name="Back">The flow the other way, once the run is over.</param>
/// <param name="Flowing">True in a rollback: the forward flow is the way back of the run before, and everything is there already.</param>
internal sealed record RunLinks(Guid RunId, string Forward, string Back, bool Flowing)
{
    /// <summary>Names them.</summary>
    /// <param name="runId">The switchover.</param>
    /// <param name="home">True when the run leads to the database the application came from in the first place.</param>
    /// <param name="flowing">True when it is a rollback.</param>
    public static RunLinks Of(Guid runId, bool home = false, bool flowing = false)
    {
        var away = $"pgcluster_{runId:n}";
        var back = $"pgcluster_back_{runId:n}";
        return home ? new(runId, back, away, flowing) : new(runId, away, back, flowing);
    }
}

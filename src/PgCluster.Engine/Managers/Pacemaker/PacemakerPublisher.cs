using PgCluster.Engine.Node;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Publishes the address of Pacemaker's primary in etcd. A change is written at once, and a key that was deleted or edited is restored.
/// Every agent does this. A write that is based on a query of Pacemaker requires that the key is unchanged since before that query, so that
/// a delayed agent cannot overwrite a new primary with an old one.
/// </summary>
internal sealed class PacemakerPublisher(PacemakerContext node)
{
    // The primary whose address the key had, or was given, in an earlier round. A key that differs while this node is still the primary was
    // edited, and shows no failover.
    private string? _lastPublished;

    /// <summary>Reads the key. Call this before querying Pacemaker.</summary>
    public Task<StoreEntry?> ReadAsync(CancellationToken cancellationToken) => node.Store.GetAsync(node.Keys.Primary, cancellationToken);

    /// <summary>Writes the key if it differs from Pacemaker's primary.</summary>
    /// <param name="before">The key as read before the snapshot.</param>
    /// <param name="own">This node's server, which is published only once it accepts writes.</param>
    public async Task ReconcileAsync(StoreEntry? before, PacemakerSnapshot look, PostgresStatus own, CancellationToken cancellationToken)
    {
        if (look.Roles?.Primary is { } primary
            && (primary.Node.Name != node.Self.Name || own is { Role: NodeRole.Primary, State: NodeState.Running }))
        {
            var isWritten = await WriteAsync(before, primary.Node, cancellationToken);
            var isNewPrimary = _lastPublished != primary.Node.Name;
            _lastPublished = primary.Node.Name;

            // The write of only one agent succeeds, so each failover gets one entry.
            if (isWritten && isNewPrimary)
            {
                await RecordFailoverAsync(before?.Value, primary.Node.Name, look.Roles.Resource, cancellationToken);
            }
        }
    }

    /// <summary>Writes the primary's address if the key has another value. Returns true if it has written it.</summary>
    /// <param name="before">The key as read before Pacemaker was queried. If it has changed since, nothing is written.</param>
    public async Task<bool> WriteAsync(StoreEntry? before, CibNode primary, CancellationToken cancellationToken)
    {
        var address = await AddressOfAsync(primary, cancellationToken);
        if (before?.Value == address)
        {
            return false;
        }

        var commit = await node.Store.CommitAsync(
            [StoreCondition.Unchanged(node.Keys.Primary, before)],
            [new StoreOperation.Put(node.Keys.Primary, address)],
            cancellationToken);
        if (commit.Succeeded)
        {
            PacemakerLog.Published(node.Logger, address, primary.Name, commit.Revision);
        }

        return commit.Succeeded;
    }

    /// <summary>Publishes this node, whose server accepts writes since Pacemaker promoted it.</summary>
    /// <returns>The address and its etcd revision.</returns>
    public async Task<(string Address, long Revision)> PublishSelfAsync(CancellationToken cancellationToken)
    {
        var address = new PrimaryAddress(node.Self.Host, node.Self.Port).ToString();
        var revision = await node.Store.CompareAndUpdateAsync(node.Keys.Primary, address, cancellationToken);
        PacemakerLog.Published(node.Logger, address, node.Self.Name, revision);
        return (address, revision);
    }

    /// <summary>The node's configured address, or its corosync address if it is not in the configuration.</summary>
    public async Task<string> AddressOfAsync(CibNode primary, CancellationToken cancellationToken) =>
        node.Config.Nodes.FirstOrDefault(n => n.Name == primary.Name) is { } known
            ? new PrimaryAddress(known.Host, known.Port).ToString()
            : await node.Pacemaker.GetAddressAsync(primary.Id, cancellationToken);

    /// <summary>Adds a promotion that no planned failover has requested to the history. A planned failover writes its own report.</summary>
    /// <param name="oldAddress">The key's previous value; null if it was absent.</param>
    private async Task RecordFailoverAsync(string? oldAddress, string primary, PgsqlResource resource, CancellationToken cancellationToken)
    {
        var old = node.Config.Nodes.FirstOrDefault(n => new PrimaryAddress(n.Host, n.Port).ToString() == oldAddress);
        var moveKey = PendingCleanup.KeyOf(CleanupKind.Move, resource.Group!);
        if (old is null || await node.Store.GetAsync(moveKey, cancellationToken) is not null)
        {
            return;
        }

        var history = new NodeHistory(node.Self.Name, node.Config.Name, node.Store, node.Time);
        var report = history.Describe(OperationKinds.Takeover, $"Pacemaker promoted {primary} in place of {old.Name}", history.Now) with
        {
            Node = null, OldPrimary = old.Name, NewPrimary = primary, Forced = true,
        };
        await OperationHistory.TryAddAsync(node.Store, report, node.Config.Etcd.Timeout, node.Time);
    }
}

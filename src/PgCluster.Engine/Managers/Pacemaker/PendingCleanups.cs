using System.Text.Json;
using System.Text.Json.Serialization;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>
/// Keeps Pacemaker as the store says: in maintenance mode while the cluster is suspended, no node in standby that is back in service, no
/// constraint of a failover that does not run. Every agent does this, and what an administrator has set without us is left alone.
/// </summary>
internal sealed class PendingCleanups(PacemakerContext node)
{
    /// <summary>Held by the agent that takes something back.</summary>
    private const string Lock = "/pacemaker_debts/";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    /// <summary>One look at what is asked for and what is owed.</summary>
    /// <param name="look">What Pacemaker says.</param>
    /// <param name="isSuspended">Whether the cluster is suspended.</param>
    public async Task ReconcileAsync(PacemakerSnapshot look, bool isSuspended, CancellationToken cancellationToken)
    {
        if (look.Roles is null)
        {
            return;
        }

        // Looked at again: the first look may be older than maintenance that somebody else began, and than the suspension.
        if (isSuspended && !look.Report.InMaintenance
            && await node.LookAsync(cancellationToken) is { Roles: not null, Report.InMaintenance: false })
        {
            await DoAsync(new PendingCleanup(CleanupKind.Maintenance, "", StoreKeys.Suspended, 0), cancellationToken);
        }

        if ((await DueAsync(cancellationToken)).Count > 0)
        {
            await TakeBackDueAsync(cancellationToken);
        }
    }

    /// <summary>Changes something in Pacemaker, and writes down before that it has to be taken back.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.LockLost"/>: the key that it was to be done for is gone; nothing was done, or it was taken back.
    /// </exception>
    public Task DoAsync(PendingCleanup cleanup, CancellationToken cancellationToken) =>
        DoAsync(cleanup, ct => SetAsync(cleanup, true, ct), cancellationToken);

    /// <summary>As <see cref="DoAsync(PendingCleanup, CancellationToken)"/>, for a change that takes more than its cleanup says.</summary>
    public async Task DoAsync(PendingCleanup cleanup, Func<CancellationToken, Task> change, CancellationToken cancellationToken)
    {
        var entry = await node.Store.GetAsync(cleanup.While, cancellationToken);
        var commit = entry is null || (cleanup.Revision != 0 && entry.CreateRevision != cleanup.Revision)
            ? new StoreCommit(false, 0)
            : await node.Store.CommitAsync(
                [new StoreCondition.CreateRevisionIs(cleanup.While, entry.CreateRevision)],
                [new StoreOperation.Put(cleanup.Key, cleanup.ToJson())], cancellationToken);
        if (!commit.Succeeded)
        {
            throw Gone(cleanup);
        }

        var changing = change(cancellationToken);
        await changing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // An agent that stood still meanwhile changes Pacemaker after the others have taken that back, and nobody would know of it. Whoever
        // asked may have given up by now.
        using var budget = new CancellationTokenSource(node.Config.Pacemaker.CommandTimeout + node.Config.Etcd.Timeout, node.Time);
        var record = PendingCleanup.FromJson((await node.Store.GetAsync(cleanup.Key, budget.Token))?.Value);
        if (record is null || (record == cleanup && await IsDueAsync(cleanup, budget.Token)))
        {
            await RevertAsync(cleanup, budget.Token);
            PacemakerLog.TakenBack(node.Logger, cleanup.Kind, cleanup.Target, cleanup.While);
            throw Gone(cleanup);
        }

        await changing;
        PacemakerLog.Mirrored(node.Logger, cleanup.Kind, cleanup.Target, cleanup.While);
    }

    /// <summary>Takes something back, and strikes it out after that.</summary>
    public async Task RevertAsync(PendingCleanup cleanup, CancellationToken cancellationToken)
    {
        await SetAsync(cleanup, false, cancellationToken);
        await node.Store.DeleteAsync(cleanup.Key, cancellationToken);
    }

    /// <summary>
    /// One agent at a time, by a list read after the others were done: one that came late would take back what an administrator has set
    /// since.
    /// </summary>
    private async Task TakeBackDueAsync(CancellationToken cancellationToken)
    {
        if (await node.Store.GetLockAsync(Lock, cancellationToken) is not null)
        {
            return;
        }

        IStoreLock held;
        try
        {
            held = await node.Store.AcquireLockAsync(
                Lock, new LockHolder(node.Self.Name, "reverting Pacemaker changes"), node.Config.Agent.StateTtl, Patience,
                cancellationToken);
        }
        catch (PgClusterException e) when (e.Reason == Reason.LockHeld)
        {
            // Another one is at it, and the next look sees what is left.
            return;
        }

        await using (held)
        {
            foreach (var cleanup in await DueAsync(cancellationToken))
            {
                await RevertAsync(cleanup, cancellationToken);
                PacemakerLog.TakenBack(node.Logger, cleanup.Kind, cleanup.Target, cleanup.While);
            }
        }
    }

    private async Task<IReadOnlyList<PendingCleanup>> DueAsync(CancellationToken cancellationToken)
    {
        var due = new List<PendingCleanup>();
        foreach (var entry in (await node.Store.ListAsync(PendingCleanup.Prefix, cancellationToken)).Entries)
        {
            if (PendingCleanup.FromJson(entry.Value) is { } cleanup && await IsDueAsync(cleanup, cancellationToken))
            {
                due.Add(cleanup);
            }
        }

        return due;
    }

    private async Task<bool> IsDueAsync(PendingCleanup cleanup, CancellationToken cancellationToken)
    {
        var entry = await node.Store.GetAsync(cleanup.While, cancellationToken);
        return entry is null || (cleanup.Revision != 0 && entry.CreateRevision != cleanup.Revision);
    }

    private PgClusterException Gone(PendingCleanup cleanup) =>
        new(Reason.LockLost, $"the change to Pacemaker was cancelled because the etcd key {cleanup.While} no longer exists")
        {
            Target = node.Self.Name,
        };

    /// <summary>Does it or takes it back; a move, which takes a target, is only taken back.</summary>
    private Task SetAsync(PendingCleanup cleanup, bool on, CancellationToken cancellationToken) => cleanup.Kind switch
    {
        CleanupKind.Maintenance => node.Pacemaker.SetMaintenanceAsync(on, cancellationToken),
        CleanupKind.Standby => node.Pacemaker.SetStandbyAsync(cleanup.Target, on, cancellationToken),
        _ => node.Pacemaker.ClearAsync(cleanup.Target, cancellationToken),
    };
}

/// <summary>
/// Something that was changed in Pacemaker on behalf of somebody, and is taken back as soon as the key it was done for is gone from the
/// store: by whoever did it, or, when that is gone too, by any agent.
/// </summary>
/// <param name="Kind">What was changed.</param>
/// <param name="Target">The group that was moved, or the node that was put in standby; empty for maintenance.</param>
/// <param name="While">The key: a lock, or a suspension.</param>
/// <param name="Revision">Create-revision that the key has to have; 0 for any.</param>
internal sealed record PendingCleanup(CleanupKind Kind, string Target, string While, long Revision)
{
    /// <summary>Prefix of their keys.</summary>
    public const string Prefix = "/pacemaker/";

    /// <summary>The key it stands under.</summary>
    public string Key => KeyOf(Kind, Target);

    public string ToJson() => JsonSerializer.Serialize(this, CleanupJson.Default.PendingCleanup);

    /// <summary>The key of a cleanup.</summary>
    public static string KeyOf(CleanupKind kind, string target) =>
        Prefix + kind.ToString().ToLowerInvariant() + (target.Length > 0 ? "/" + target : "");

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static PendingCleanup? FromJson(string? json) => EngineJson.Read(json, CleanupJson.Default.PendingCleanup);
}

/// <summary>What can be owed to Pacemaker.</summary>
internal enum CleanupKind
{
    /// <summary>A constraint that a failover left: it is cleared.</summary>
    Move = 0,

    /// <summary>Maintenance mode: it ends.</summary>
    Maintenance,

    /// <summary>A node in standby: it may run servers again.</summary>
    Standby,
}

/// <summary>A cleanup of an unknown kind cannot be read, and is left to an agent of the version that wrote it.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, UseStringEnumConverter = true)]
[JsonSerializable(typeof(PendingCleanup))]
internal sealed partial class CleanupJson : JsonSerializerContext;

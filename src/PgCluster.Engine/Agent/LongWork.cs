using System.Collections.Immutable;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Owns everything that can take hours on a node: its job, its backup and its recovery. A change of the members replaces the
/// <see cref="NodeSupervisor"/>, and this work continues under the next one.
/// </summary>
internal sealed class LongWork : IAsyncDisposable
{
    private volatile NodeContext? _node;
    private NodeBackupState _backupState = new();

    public LongWork() => (Jobs, Backup, Recovery) = (new(this), new(this), new(this));

    /// <summary>The context of the current supervisor.</summary>
    public NodeContext Node => _node ?? throw new InvalidOperationException("no supervisor is attached");

    public NodeJobs Jobs { get; }

    public BackupRun Backup { get; }

    public NodeRecovery Recovery { get; }

    public ServingWatch Serving { get; } = new();

    /// <summary>The queue of history entries, to which a job of an earlier supervisor may still add one.</summary>
    public NodeHistory History => field ??= new(Node.Self.Name, Node.Config.Name, Node.Store, Node.Time);

    /// <summary>The leader's survey as this node last read it; null before that.</summary>
    public BackupStatus? BackupStatus { get; set; }

    public NodeBackupState BackupState => Volatile.Read(ref _backupState);

    /// <summary>True while another process would have to repeat work from its beginning. pgBackRest resumes a backup.</summary>
    public bool PreventsHandoff => IsCopying || Jobs.Current?.Info.Kind == JobKinds.Upgrade
        || Recovery.State is { Progress: not null, Order.Purpose: not RecoveryPurposes.ScheduledTest };

    private bool IsCopying => Jobs.Current?.Info.Kind is JobKinds.Rewind or JobKinds.BaseBackup;

    public void Attach(NodeContext node) => _node = node;

    public void UpdateBackupState(Func<NodeBackupState, NodeBackupState> change) => ImmutableInterlocked.Update(ref _backupState, change);

    /// <summary>Called when a supervisor stops. Cancels what the next one in this process cannot continue.</summary>
    public Task DetachAsync() => !Node.MembersHaveChanged ? CancelAsync()
        : IsCopying ? Task.CompletedTask
        : Jobs.CancelAsync("the cluster's members have changed");

    /// <summary>Cancels all running work. A side server stays, because a successor may adopt it.</summary>
    public Task CancelAsync() => Task.WhenAll(Jobs.CancelAsync("the agent is stopping"), Backup.CancelAsync(), Recovery.CancelAsync());

    public async ValueTask DisposeAsync()
    {
        await CancelAsync();
        await Recovery.CloseAsync();
    }
}

using Microsoft.Extensions.Logging;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Agent;

/// <summary>
/// Carries out <see cref="SynchronousPolicyRule"/> for a leader, one step a look, and gives a new leader the list it begins with.
/// </summary>
/// <param name="config">Its cluster.</param>
/// <param name="server">Its PostgreSQL.</param>
/// <param name="store">Where changes go to the history.</param>
/// <param name="isHealthy">The observers' verdict on a node; null when there is none.</param>
/// <param name="isSuspended">Whether a node is out of service.</param>
/// <param name="isVoter">Whether a node is one of those that commits are to wait for.</param>
/// <param name="isCutOff">Whether most observers fail to reach this node.</param>
internal sealed partial class SynchronousStandbyLoop(
    NodeConfig self, ClusterConfig config, IPostgresServer server, IClusterStore store, Func<string, bool?> isHealthy,
    Func<string, bool> isSuspended,
    Func<string, bool> isVoter, Func<bool> isCutOff, TimeProvider time, ILogger logger)
{
    private readonly NodeConfig _self = self;
    private readonly ClusterConfig _config = config;
    private readonly IPostgresServer _server = server;
    private readonly Func<string, bool> _isVoter = isVoter;
    private readonly StandbyWatch _standbys = new(self, config, isHealthy, isSuspended, isVoter, isCutOff, time);
    private (string Names, int Timeline) _seen;
    private long _seenAt;
    private bool _isAlone;
    private Lsn? _aloneSince;
    private volatile string? _written;

    // On a disk that hangs, a write outlasts its round. The record must cover its list until it has ended.
    private Task _writing = Task.CompletedTask;
    private bool _isOverdue;

    /// <summary>What this look asks for. <see cref="EnforceAsync"/> comes only after its record has been written.</summary>
    /// <param name="server">The leader's server.</param>
    /// <param name="recorded">What is on record.</param>
    public SynchronousStep Look(PostgresStatus server, SynchronousPolicyRecord? recorded)
    {
        if (!_writing.IsCompleted)
        {
            return new SynchronousStep(null, null, "the previous change of synchronous_standby_names is still being written");
        }

        if (_seen.Timeline != server.Timeline)
        {
            _standbys.Clear();
        }

        // Every process of the server has been told of a new list by the time a look sees it, and may be at its last acknowledgement under
        // the old one.
        if (_seen != (server.SynchronousStandbyNames, server.Timeline))
        {
            (_seen, _seenAt, _isAlone, _aloneSince) = ((server.SynchronousStandbyNames, server.Timeline), time.GetTimestamp(), false, null);
        }
        else if (_aloneSince is null)
        {
            // One look later: what this one says of the server may have been seen before the time was over.
            _aloneSince = _isAlone ? server.Lsn : null;
            _isAlone = time.GetElapsedTime(_seenAt) >= _config.Agent.ProbeInterval;
        }

        return SynchronousPolicyRule.Next(new SynchronousSituation(
            _config.Synchronous, _self.Name, _self.FailureDomain, server, recorded, _aloneSince, _written == server.SynchronousStandbyNames,
            _standbys.Look(server))
        {
            Places = _config.Roles.Voters - 1,
        });
    }

    /// <summary>The leader's server is restarted: how long a standby has been well or away counts anew.</summary>
    public void ExpectStandbys() => _standbys.Clear();

    /// <summary>Tells PostgreSQL, when the step asks for it. True when the next look is not to wait.</summary>
    public async Task<bool> EnforceAsync(SynchronousStep step, CancellationToken cancellationToken)
    {
        if (_isOverdue && _writing.IsCompleted)
        {
            // Its error, if it has one, has not been reported yet.
            _isOverdue = false;
            await _writing;
        }

        if (step.Enforce is { } list)
        {
            _writing = Task.Run(() => WriteAsync(list, step.Why, cancellationToken), CancellationToken.None);
            try
            {
                await _writing.WaitAsync(_config.Health.FailoverTimeout / 2, time, cancellationToken);
            }
            catch (TimeoutException)
            {
                _isOverdue = true;
                throw StillWriting();
            }
        }

        return !step.IsNothing;
    }

    /// <summary>
    /// Gives a standby that is going to be promoted the list it begins to lead with, and says which: every commit it will acknowledge waits
    /// for those. In mode manual that is the one it has, if it has one.
    /// </summary>
    /// <param name="before">The standby.</param>
    /// <param name="ballot">
    /// What it takes the leadership by: with votes those who gave one are waited for, without any those whom the observers do not miss.
    /// </param>
    /// <param name="cancellationToken">Ends it; the list of a standby binds nobody.</param>
    public async Task<SynchronousList> PrepareAsync(PostgresStatus before, ElectionBallot ballot, CancellationToken cancellationToken)
    {
        if (!_writing.IsCompleted)
        {
            throw StillWriting();
        }

        var present = SynchronousList.Parse(before.SynchronousStandbyNames);
        var own = Inherited(present, _config, _self, IsThere, ballot.State.Synchronous)
            ?? First(present, _config, _self, IsThere, ballot.State.SuspendedNodes.ContainsKey, _isVoter, ballot.LastLeader?.Node);
        if (!own.IsSameAs(present))
        {
            await _server.Settings.SetSynchronousStandbysAsync(own.Text, cancellationToken);
            _written = own.Text;
        }

        return own;

        bool IsThere(string node) => ballot.Voters?.Contains(node, StringComparer.Ordinal) ?? isHealthy(node) != false;
    }

    /// <summary>
    /// In mode manual, the list for a standby whose own is of no use. Some tools write the list on the primary only, and a base backup
    /// brings the primary's, which may name too few nodes beside this one. Null when the standby keeps its list.
    /// </summary>
    internal static SynchronousList? Inherited(
        SynchronousList present, ClusterConfig config, NodeConfig self, Func<string, bool> isThere, SynchronousPolicyRecord? recorded)
    {
        string[] others = [.. config.Nodes.Where(n => n.Name != self.Name && !n.NoFailover).Select(n => n.Name)];
        var isTooShort = present.Of(self.Name, 0).Members([.. config.Nodes.Select(n => n.Name)]).Count < present.Count;
        return config.Synchronous.Mode != SynchronousMode.Manual ? null
            : isTooShort && others.Length >= present.Count ? new(SynchronousMethod.Any, present.Count, others)
            : present.Count == 0 && recorded is { Count: > 0 and var count } && others.Count(IsExpected) >= count
                ? new(SynchronousMethod.Any, count, others)
            : null;

        // An inherited list must not make commits wait for the lost leader. A standby that has only missed the vote is waited for.
        bool IsExpected(string node) => node != recorded!.Primary || isThere(node);
    }

    /// <summary>
    /// The list a new leader begins with. The last leader, which has yet to come back, is waited for only when there are too few others.
    /// </summary>
    internal static SynchronousList First(
        SynchronousList present, ClusterConfig config, NodeConfig self, Func<string, bool> isThere, Func<string, bool> isSuspended,
        Func<string, bool> isVoter, string? lastLeader)
    {
        if (config.Synchronous.Mode == SynchronousMode.Manual)
        {
            return present;
        }

        var others = With(n => n.Name != lastLeader && isThere(n.Name));
        return others.Count >= config.Synchronous.Standbys ? others : With(n => isThere(n.Name));

        // Where commits must wait for a node that has not voted, any is more likely to answer than the lost leader.
        bool IsLost(NodeConfig node) => node.Name == lastLeader && !isThere(node.Name);

        SynchronousList With(Func<NodeConfig, bool> isWell) => SynchronousPolicyRule.Choose(
            config.Synchronous, self.FailureDomain,
            [.. config.Nodes.Where(n => n.Name != self.Name).Select(n => new SynchronousStandby(
                n.Name, n.FailureDomain, IsLost(n) ? int.MinValue : n.Weight, !n.NoFailover, isWell(n) ? TimeSpan.MaxValue : null,
                isWell(n) ? null : TimeSpan.MaxValue, TimeSpan.Zero)
            {
                IsSuspended = isSuspended(n.Name),
                IsVoter = isVoter(n.Name) && !IsLost(n),
            })],
            SynchronousList.None, config.Roles.Voters - 1);
    }

    private PgClusterException StillWriting() =>
        new(Reason.StepTimeout, $"a change of synchronous_standby_names on {_self.Name} has not finished; the server or its disk is slow");

    private async Task WriteAsync(SynchronousList list, string why, CancellationToken cancellationToken)
    {
        var (began, clock) = (time.GetUtcNow(), time.GetTimestamp());
        await _server.Settings.SetSynchronousStandbysAsync(list.Text, cancellationToken);
        _written = list.Text;
        if (list.Text != _seen.Names)
        {
            await RecordAsync(list, why, began, time.GetElapsedTime(clock), cancellationToken);
        }
    }

    private async Task RecordAsync(
        SynchronousList list, string why, DateTimeOffset began, TimeSpan took, CancellationToken cancellationToken)
    {
        var isShort = list.Count < _config.Synchronous.Standbys && _config.Synchronous.Mode == SynchronousMode.Availability;
        if (isShort)
        {
            LogShort(_self.Name, why);
        }
        else
        {
            LogChanged(_self.Name, why);
        }

        var report = new OperationReport
        {
            Id = Guid.CreateVersion7(began).ToString("n"),
            Kind = OperationKinds.Synchronous,
            Cluster = _config.Name,
            Outcome = OperationOutcome.Succeeded,
            OldPrimary = _self.Name,
            NewPrimary = _self.Name,
            Timeline = _seen.Timeline,
            Why = why,
            Actor = $"agent of {_self.Name}",
            StartedAt = began,
            DurationSeconds = took.TotalSeconds,
            Steps = [new StepReport(isShort ? "degrade" : "change", StepPhase.Run, _self.Name, 0, took.TotalSeconds, true, why)],
        };
        await OperationHistory.AddAsync(store, report, cancellationToken);
    }

    [LoggerMessage(2140, LogLevel.Warning, "{Node} has too few synchronous standbys: {Why}")]
    private partial void LogShort(string node, string why);

    [LoggerMessage(2141, LogLevel.Information, "Changed synchronous_standby_names on {Node}: {Why}")]
    private partial void LogChanged(string node, string why);
}

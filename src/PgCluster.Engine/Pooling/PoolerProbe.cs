using System.Globalization;
using PgCluster.Engine.Ports;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Pooling;

/// <summary>Looks at one pooler and says what it is doing, as a row; a pooler that does not answer is a row too.</summary>
/// <param name="identity">What is configured of the pooler.</param>
/// <param name="console">Its console.</param>
/// <param name="keeper">Who keeps its pauses.</param>
/// <param name="timeout">How long the console may take.</param>
/// <param name="timeProvider">Clock of the timeout.</param>
internal sealed class PoolerProbe(
    PoolerIdentity identity, IPoolerConsole console, PauseLeases keeper, TimeSpan timeout, TimeProvider timeProvider)
{
    /// <summary>What to do about several processes behind one port.</summary>
    public const string OwnSocket = "add a [[poolers]] entry with its own socket_directory for each process";

    private readonly PoolerIdentity _identity = identity;
    private readonly IPoolerConsole _console = console;

    /// <summary>Asks the console. Only the token's end is an exception.</summary>
    public async Task<PoolerInfo> ProbeAsync(CancellationToken cancellationToken)
    {
        using var budget = new TimeLimit(timeout, timeProvider, cancellationToken);
        try
        {
            return Describe(_identity, await _console.LookAsync(budget.Token), keeper.Status);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return Silent(
                _identity,
                $"the admin console did not respond within {timeout.TotalSeconds.ToString("0.###", CultureInfo.InvariantCulture)} s",
                keeper.Status);
        }
        catch (PgClusterException exception)
        {
            return Silent(_identity, exception.Message, keeper.Status);
        }
    }

    /// <summary>The row of a pooler that answered.</summary>
    internal static PoolerInfo Describe(PoolerIdentity identity, PoolerSight sight, PauseStatus pause)
    {
        if (sight.IsEnding)
        {
            return Silent(
                identity, "PgBouncer is shutting down: it refuses new clients and exits after the last one disconnects", pause) with
            {
                ShutsDown = true,
                Clients = sight.Counts.ClientsActive + sight.Counts.ClientsWaiting
            };
        }

        var counts = sight.Counts;
        var served = sight.Databases.Where(database => !database.IsConsole).ToList();
        var paused = served.Count(database => database.Paused);

        // A pause that somebody else made counts: what matters to a client is that it waits.
        var state = pause.State != PoolerState.Active ? pause.State
            : paused > 0 || sight.IsPaused ? PoolerState.Paused
            : PoolerState.Active;
        var evidence = sight.IsPaused && pause.State == PoolerState.Active
            ? "all databases are paused by a PAUSE command on the admin console"
            : string.Create(CultureInfo.InvariantCulture, $"{paused} of {served.Count} databases paused");
        if (pause.ResumeError is not null)
        {
            evidence += $"; retrying the resume: {pause.ResumeError}";
        }

        return Row(identity, state, pause.Lease, evidence) with
        {
            Obstacle = ObstacleOf(sight),
            PointsTo = Join(served.Select(Target)),
            Databases = [.. served.Select(database => database.Name)],
            PoolMode = Join(
                (served.Count == 0 ? [counts.DefaultPoolMode] : served.Select(database => database.PoolMode ?? counts.DefaultPoolMode))
                    .Concat(counts.PoolModes)),
            Clients = counts.ClientsActive + counts.ClientsWaiting,
            ClientsWaiting = counts.ClientsWaiting,
            MostServers = sight.MostServers,
            LastPause = pause.Last,
            Settings = counts.Settings,
            Version = counts.Version.Length > 0 ? counts.Version : null,
        };
    }

    private static string? ObstacleOf(PoolerSight sight) => sight switch
    {
        { SharesPort: true } =>
            $"several PgBouncer processes may share its port (so_reuseport), and a pause over TCP would reach only one of them; "
                + $"{OwnSocket}",
        { Replicating.Count: > 0 } =>
            $"a replication client is connected to {string.Join(", ", sight.Replicating.Distinct())} through the pooler and would block "
            + "a pause; connect that client directly to PostgreSQL",
        _ => null,
    };

    private static PoolerInfo Silent(PoolerIdentity identity, string evidence, PauseStatus pause) =>
        Row(identity, PoolerState.Unreachable, pause.Lease, evidence);

    private static PoolerInfo Row(PoolerIdentity identity, PoolerState state, PauseLease? lease, string evidence) => new()
    {
        Cluster = identity.Cluster,
        Name = identity.Name,
        Host = identity.Host,
        Port = identity.Port,
        Node = identity.Node,
        Keeper = identity.Keeper,
        State = state,
        Lease = lease,
        Evidence = evidence,
    };

    private static string Target(PoolerDatabase database)
    {
        var host = database.Host ?? "socket";
        return new State.PrimaryAddress(host, database.Port).ToHostAndPort();
    }

    private static string? Join(IEnumerable<string> values)
    {
        var joined = string.Join(",", values.Where(value => value.Length > 0).Distinct(StringComparer.Ordinal));
        return joined.Length > 0 ? joined : null;
    }
}

/// <summary>What a pooler is called and where it is: the part of <see cref="PoolerInfo"/> that is configured, not observed.</summary>
/// <param name="Host">Host name or address its clients connect to.</param>
/// <param name="Port">TCP port its clients connect to.</param>
/// <param name="Node">The PostgreSQL node it stands beside; null for an application host's.</param>
/// <param name="Keeper">host:port of the process that keeps its pauses.</param>
internal sealed record PoolerIdentity(string Cluster, string Name, string Host, int Port, string? Node, string Keeper);

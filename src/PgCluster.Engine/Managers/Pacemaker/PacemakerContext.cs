using Microsoft.Extensions.Logging;
using PgCluster.Engine.Node;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>What the parts of an agent under Pacemaker share: its node's ports, and what it has seen last.</summary>
internal sealed class PacemakerContext(
    NodeConfig self, ClusterConfig config, IPostgresServer server, IServerProbe servers, IPacemaker pacemaker, IClusterStore store,
    TimeProvider time, ILogger logger, string version, string machine)
    : AgentContext(self, config, server, store, time, logger, version, machine)
{
    private volatile PacemakerSnapshot? _look;

    /// <summary>Asks the servers of other nodes.</summary>
    public IServerProbe Servers => servers;

    public IPacemaker Pacemaker => pacemaker;

    /// <summary>Pacemaker as last seen; null before the first look.</summary>
    public PacemakerSnapshot? Seen => _look;

    /// <summary>Looks at Pacemaker.</summary>
    public async Task<PacemakerSnapshot> LookAsync(CancellationToken cancellationToken) =>
        _look = await PacemakerSnapshot.TakeAsync(Pacemaker, Config.Pacemaker, cancellationToken);

    /// <summary>Looks at Pacemaker for an order, which needs the roles.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NoQuorum"/>, <see cref="Reason.PacemakerUnavailable"/>.</exception>
    public async Task<PacemakerRoles> RolesAsync(CancellationToken cancellationToken)
    {
        var look = await LookAsync(cancellationToken);
        return look.Roles
            ?? throw new PgClusterException(look.Error!.Reason, $"{Self.Name}: {look.Error.Message}", look.Error) { Target = Self.Name };
    }

    public override NodeReport Describe(PostgresStatus status) =>
        base.Describe(status) with { FoundRunning = true, Pacemaker = Seen?.Report };

    public override void LogFailure(PgClusterException error) => PacemakerLog.RoundFailed(Logger, error.Reason, error.Message);

    public override void LogUnexpectedError(Exception error) => PacemakerLog.Defect(Logger, error);
}

using PgCluster.Engine.Operations;

namespace PgCluster.Engine.Features.VirtualAddress;

/// <summary>The step of a drain or a removal in which the virtual address leaves the node.</summary>
internal sealed class AddressMove(ClusterScope cluster, ClusterView view, string from)
{
    public const string Name = "address";
    public const string Text = "move the virtual address to another node, which disconnects its clients";

    /// <summary>Empty if the node does not have the address.</summary>
    public string[] Nodes => [.. AddressCheckup.HoldersIn(view, cluster.Config.SiteOf(from)).Intersect([from])];

    /// <summary>The step's timeout, which leaves time to report the obstacle.</summary>
    public TimeSpan Timeout => cluster.Config.Failover.FollowTimeout * 2;

    /// <summary>Waits until the address works on another node, as seen from the former holder. That includes a callback.</summary>
    public async Task<string> WaitAsync(CancellationToken cancellationToken)
    {
        string? next = null;
        await cluster.Time.UntilAsync(Timeout / 2, FindObstacleAsync, cancellationToken);
        return $"{next} has the virtual address";

        async Task<PgClusterException?> FindObstacleAsync()
        {
            var now = await new ClusterObserver(cluster).ObserveAsync(cancellationToken);
            next = AddressCheckup.HoldersIn(now, cluster.Config.SiteOf(from)) is [var only] ? only : from;
            var why = next == from ? "no other node has taken it" : await TryAsClientAsync(cancellationToken);
            return why is null ? null : new(Reason.NoEligibleCandidate, $"could not move the virtual address from {from}: {why}")
            {
                Remedy = $"correct the problems that Test-PgCluster reports for the check {AddressCheckup.Name}",
            };
        }
    }

    private async Task<string?> TryAsClientAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await cluster.Peers.Address(from).TryAsClientAsync(cancellationToken);
        }
        catch (PgClusterException e) when (e.Reason == Reason.InvalidConfiguration)
        {
            // The address responds. A cluster without the probe's role must not fail every drain of its primary.
            return null;
        }
    }
}

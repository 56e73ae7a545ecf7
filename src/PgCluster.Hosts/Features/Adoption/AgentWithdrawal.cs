using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>Removes from this host's server what an adoption has added for the agents. The server stays with its former manager.</summary>
internal sealed class AgentWithdrawal(HostPlan plan)
{
    private readonly LocalServer _server = new(plan);

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        var path = await _server.FindHbaFileAsync(cancellationToken);
        var added = ServerAccessSetup.OfAgents(plan.Host.Config);
        plan.Write("access", [new(path, HbaEdit.Remove(DurableFile.ReadOrEmpty(path, plan.Account), added), plan.Account)]);
        plan.Add("reload", "reload PostgreSQL", _server.ReloadAsync);
        plan.Add("roles", $"drop the role {ClusterBlueprint.AgentRole}", DropRoleAsync);
    }

    private async Task DropRoleAsync(CancellationToken cancellationToken)
    {
        if (await _server.IsPrimaryAsync(cancellationToken))
        {
            await _server.QueryAsync($"DROP ROLE IF EXISTS {NewServerAccess.Quote(ClusterBlueprint.AgentRole)}", cancellationToken);
        }
    }
}

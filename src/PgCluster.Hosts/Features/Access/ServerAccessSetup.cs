using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>Keeps the cluster's hosts in this server's pg_hba.conf, unless the agent manages that file.</summary>
internal sealed class ServerAccessSetup(HostPlan plan)
{
    private ClusterConfig Config => plan.Host.Config;

    /// <summary>The lines with which an adoption admits the agents and their replication.</summary>
    public static IEnumerable<string> OfAgents(ClusterConfig config) =>
        config.Nodes.Select(node => node.Host).Append("127.0.0.1").SelectMany(host => NewServerAccess.OfMember(config.Postgres, host));

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        // A node without data gets the file with its base backup.
        if (DataVersion.Read(plan.Host.Node!.DataDirectory) is null)
        {
            return;
        }

        var server = new LocalServer(plan);
        var path = await server.FindHbaFileAsync(cancellationToken);
        var text = DurableFile.ReadOrEmpty(path, plan.Account);
        if (!HbaEdit.IsManaged(text))
        {
            plan.Write("access", [new(path, Edit(text), plan.Account)]);
            plan.Add("reload", "reload PostgreSQL", server.ReloadAsync);
        }
    }

    /// <summary>
    /// Returns pg_hba.conf as the order's task requires it. Adopt adds the rules for all nodes. Admit and Forget add or remove those for
    /// one host, HostOrder.Subject. The rules of an existing node, HostOrder.Model, are the pattern for both.
    /// </summary>
    private string Edit(string text)
    {
        if (plan.Order.Task == HostTask.Adopt)
        {
            return HbaEdit.Add(text, OfAgents(Config), Config.PoolerHosts.Select(NewServerAccess.OfPooler));
        }

        var host = new HostRoles(Config, plan.Order.Subject);
        var model = Config.Node(plan.Order.Model).Host;
        if (plan.Order.Task == HostTask.Forget)
        {
            return HbaEdit.RemoveLike(text, model, host.Address);
        }

        // The task is Admit. A separate pooler needs one rule. A node gets the model's rules, or the standard ones if the model has none.

        if (host.Node is null)
        {
            return HbaEdit.Add(text, [], [NewServerAccess.OfPooler(host.Address)]);
        }

        string[] ofPooler = host.Pooler is null ? [] : [NewServerAccess.OfPooler(host.Address)];
        return HbaEdit.AddLike(text, model, host.Address) ?? HbaEdit.Add(text, OfMember(host.Address), ofPooler);
    }

    private IEnumerable<string> OfMember(string address) => NewServerAccess.OfMember(Config.Postgres, address);
}

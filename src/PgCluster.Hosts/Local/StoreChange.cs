using PgCluster.Adapters.Sites;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>Gives this host's daemons the etcd that a forced move has built. It applies no other edit of the configuration.</summary>
internal sealed class StoreChange(HostPlan plan)
{
    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        var (config, store) = (plan.Host.Config, StoreLocation.Of(plan.Host.Config));
        var present = new ConfigDocument(DurableFile.ReadOrEmpty(HostTexts.ConfigFile), HostTexts.ConfigFile);
        plan.Add("etcd", "record the new etcd", () => new SiteFiles(config.Name, plan.Account).Write(store));

        // An operator may copy this file as a credential.
        plan.Write("configuration", [new(present.File, present.WithNewer(store).Text)]);
        foreach (var unit in plan.Host.Daemons)
        {
            if ((await plan.Systemd.ShowAsync(unit, cancellationToken)).IsActive)
            {
                plan.Add("restart", $"restart {unit}", token => RestartAsync(unit, token));
            }
        }
    }

    /// <summary>A clean stop would wait for the lost etcd. PostgreSQL and PgBouncer keep running.</summary>
    private async Task RestartAsync(string unit, CancellationToken cancellationToken)
    {
        await plan.TryAsync(new("systemctl", ["kill", "--kill-who=main", "--signal=KILL", unit]), cancellationToken);
        await plan.Systemd.ChangeAsync(["restart", unit], cancellationToken);
    }
}

namespace PgCluster.Hosts;

/// <summary>Installs the missing packages, without starting their services or creating a server.</summary>
internal sealed class PackageInstallation(HostPlan plan)
{
    public const string NoServerFile = "/etc/postgresql-common/createcluster.d/pgcluster.conf";

    private static readonly Dictionary<string, string> Units =
        new() { ["etcd-server"] = HostRoles.EtcdUnit, ["pgbouncer"] = HostRoles.PoolerUnit };

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        // Before any package can take the id for a user of its own.
        if (OsAccount.Find(plan.Host.Account) is null)
        {
            plan.Add("user", $"create the user {plan.Host.Account}", CreateUserAsync);
        }

        var installed = await plan.RunAsync(new("dpkg-query", ["--show", "-f", "${Package} ${db:Status-Status}\n"]), cancellationToken);
        string[] server = plan.Host.Node is not null && plan.Order.PostgresVersion is { } major ? [Invariant($"postgresql-{major}")] : [];
        if (server.Concat(plan.Host.Packages).ExceptBy(installed.Split('\n'), name => name + " installed").ToArray() is [_, ..] missing)
        {
            plan.Add("install", $"install {string.Join(", ", missing)}", token => InstallAsync(missing, token));
        }
    }

    private async Task CreateUserAsync(CancellationToken cancellationToken)
    {
        var id = Invariant($"{plan.Order.PostgresUserId}");
        var isFree = id.Length > 0 && (await plan.TryAsync(new("getent", ["passwd", id]), cancellationToken)).ExitCode != 0;
        string[] options = plan.Host.Kind == HostKind.Witness
            ? ["--shell", "/usr/sbin/nologin"]
            : ["--shell", "/bin/bash", "--home-dir", "/var/lib/postgresql", .. isFree ? ["--uid", id] : (string[])[]];
        await plan.RunAsync(
            new("useradd", ["--system", "--user-group", "--no-create-home", .. options, plan.Host.Account]), cancellationToken);
    }

    private async Task InstallAsync(string[] packages, CancellationToken cancellationToken)
    {
        new HostFile(NoServerFile, "create_main_cluster = false\n").Write();
        foreach (var unit in packages.Select(Units.GetValueOrDefault).OfType<string>())
        {
            await plan.Systemd.ChangeAsync(["mask", unit], cancellationToken);
        }

        await plan.TryAsync(new("dpkg", ["--force-confold", "--configure", "--pending"]), cancellationToken);
        await plan.RunAsync(new("apt-get", [.. HostScripts.AptOptions.Split(' '), "update"]), cancellationToken);
        await plan.RunAsync(
            new("apt-get", [.. HostScripts.AptOptions.Split(' '), "install", "--no-upgrade", .. packages]), cancellationToken);
    }
}

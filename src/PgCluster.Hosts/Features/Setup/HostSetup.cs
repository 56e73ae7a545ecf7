using PgCluster.Adapters.Hosts;

namespace PgCluster.Hosts;

/// <summary>
/// <c>pgcluster host setup</c> on a host whose packages and files an administrator has installed. It never stops or reloads a service
/// that it has configured before, and it leaves an etcd alone that it has not configured.
/// </summary>
internal sealed class HostSetup(HostRoles host, bool followsLogins, string actor, TimeProvider time) : Operation(
    time, StepTimeout, "", actor)
{
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(5);

    public async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var order = new HostOrder(HostTask.Configure, host.Name, Config: null) { IsNewCluster = true, FollowsLogins = followsLogins };
        var plan = new HostPlan(host, order, Time);
        var foreign = host.RunsEtcd ? (await new EtcdService(plan).FindOwnerAsync(cancellationToken)).Check() : null;
        plan.Checks.Add(CheckSystem(needsEtcd: host.RunsEtcd && foreign is null));
        plan.Checks.AddRange(ConfigProtection.Check(host));
        if (!plan.IsRefused)
        {
            if (foreign is not null)
            {
                plan.Checks.Add(foreign with
                {
                    Status = CheckStatus.Warning, Remedy = "the setup leaves that etcd as it is; make sure that it serves etcd.endpoints",
                });
            }

            var etcd = host.Config.Etcd;
            var tls = host.Config.Tls;
            plan.Checks.Add(HostValidation.Files(
                plan,
                [etcd.CaFile, etcd.CertFile, etcd.KeyFile, tls.CaFile, tls.CertFile, tls.KeyFile, host.Config.Postgres.PasswordFile]));
            new CertificateCopy(plan).Plan();
            await new HostServices(plan) { LeavesEtcd = foreign is not null }.PlanAsync(cancellationToken);
        }

        return CreatePlan(
            new OperationPlan { Kind = OperationKinds.HostSetup, Cluster = host.Config.Name, Node = host.Name, Checks = plan.Checks },
            () => AddSteps(plan));
    }

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        var report = await base.RunStepsAsync(observer, cancellationToken);

        // No step has an undo, so a failed run was not really rolled back.
        return report.Outcome == OperationOutcome.RolledBack ? report with { Outcome = OperationOutcome.NeedsOperator } : report;
    }

    // The report is not recorded, because the host may have no etcd yet.
    protected override Task RecordAsync(OperationReport report) => Task.CompletedTask;

    private void AddSteps(HostPlan plan)
    {
        foreach (var change in plan.Changes)
        {
            Step(change.Name, change.Text, [host.Name], StepTimeout, async token =>
            {
                await change.Run(token);
                return "";
            });
        }
    }

    private PreflightCheck CheckSystem(bool needsEtcd)
    {
        if (!OsAccount.IsRoot)
        {
            return new("Root", CheckStatus.Failed, "the setup needs root privileges to write to /etc and to start services",
                "run pgcluster host setup as root", Reason.AccessDenied);
        }

        if (!Systemctl.IsRunning)
        {
            return new("Systemd", CheckStatus.Failed, "systemd is not running on this host", "set up the services manually",
                Reason.NotSupportedHere);
        }

        return HostPlatform.Current.CheckInstalled(host, needsEtcd);
    }
}

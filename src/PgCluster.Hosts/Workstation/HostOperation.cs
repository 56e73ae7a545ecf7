namespace PgCluster.Hosts;

/// <summary>
/// The base of the operations that change hosts over ssh. A subclass records checks with <see cref="Pass"/>, and declares its steps with
/// the Add methods. No step is undone: every step can be repeated, so a second run continues the first.
/// </summary>
internal abstract class HostOperation : Operation
{
    protected static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(30);

    // Null until ObserveAsync has read etcd.
    private ClusterState? _state;

    protected HostOperation(HostRequest request, TimeProvider time)
        : base(time, TimeSpan.Zero, request.Why, request.Actor)
    {
        Folder = new(request.Folder, time);
        Fleet = new(Folder, request, time);
        Store = new(Folder, Fleet, time);
        Tasks = new(Folder, request, time);
        Verification = new(time);
        Certificates = new(Folder, Fleet);
        Arguments = request;
    }

    public string ConfigFile => Folder.ConfigFile;

    /// <summary>The checks that did not pass at the end of the run, without those of excluded hosts.</summary>
    public virtual IReadOnlyList<PreflightCheck> Warnings =>
        [.. RepeatedWarnings.Join(Verification.Remaining.Where(check => check.CausedBy is null && !Fleet.Excluded.Contains(check.Node)))];

    /// <summary>True if this is a step of another operation, which has locked the cluster directory.</summary>
    public bool IsNested { get; init; }

    /// <summary>The end of the error of a failed run.</summary>
    protected virtual string HowToContinue => "run the same command again to continue";

    protected ClusterFolder Folder { get; }

    protected HostFleet Fleet { get; }

    protected ManagedStore Store { get; }

    protected ClusterTasks Tasks { get; }

    protected ClusterVerification Verification { get; }

    protected CertificateChange Certificates { get; }

    protected HostRequest Arguments { get; }

    protected string Why => Arguments.Why;

    /// <summary>False if the operation does not apply the whole directory, so that etcd must not record its revision.</summary>
    protected virtual bool AppliesDirectory => true;

    protected List<PreflightCheck> Checks { get; } = [];

    /// <exception cref="PgClusterException">An argument or a file is invalid, or the cluster cannot be read.</exception>
    public abstract Task<OperationPlan> PlanAsync(CancellationToken cancellationToken);

    protected OperationPlan CreatePlan(string kind, string? node, Action addSteps) =>
        CreatePlan(new OperationPlan { Kind = kind, Cluster = Folder.Config.Name, Node = node, Checks = [.. Checks.Distinct()] }, addSteps);

    /// <summary>Records checks, and returns false if any has failed so far.</summary>
    protected bool Pass(params IEnumerable<PreflightCheck?> checks)
    {
        Checks.AddRange(checks.OfType<PreflightCheck>());
        return ClusterConnection.IsSound(Checks);
    }

    protected bool CheckDirectory()
    {
        if (Fleet.Next.AreCertificatesPending)
        {
            return Pass(
                FolderChecks.Failed("the replacement of the credentials was interrupted", "run Update-PgCluster -NewCredentials again"));
        }

        if (new AdoptionRecord(Folder).IsInterrupted && !IsNested)
        {
            return Pass(FolderChecks.Failed("the adoption of this cluster was interrupted", "run the same New-PgCluster -Adopt again"));
        }

        if (Folder.Authorities.Exist)
        {
            return Pass(FolderChecks.Layout(Folder));
        }

        throw HostRequest.NoDirectory();
    }

    /// <summary>Reads the running cluster, and checks that the directory lists its nodes.</summary>
    protected async Task<bool> ObserveAsync(IEnumerable<string> ignored, CancellationToken cancellationToken)
    {
        Pass(Fleet.CheckEtcdEvidence());

        // The nodes of the membership, and any other that has published its state although the directory does not list it.
        var running = (await Store.ReadMembershipAsync(cancellationToken)).Nodes.Select(node => node.Name)
            .Union((await Store.ListAsync(StoreKeys.Nodes, cancellationToken)).Where(name => Fleet.RolesOf(name).Node is null));
        var isInMaintenance = await Store.HasKeyAsync(StoreKeys.Suspended, cancellationToken);
        Fleet.Suspended = isInMaintenance ? Fleet.Names : await Store.ListAsync(StoreKeys.SuspendedNodes, cancellationToken);
        _state = await Store.ReadStateAsync(cancellationToken);
        Fleet.PostgresVersion = _state.Cluster?.MajorVersion;
        Pass(Folder.Revisions.Check("etcd", await Store.ReadRevisionAsync(cancellationToken)));
        Verification.Before = await ClusterConnection.OrNullAsync(Tasks.UseAsync(cluster => cluster.CheckAsync(cancellationToken)));
        Fleet.Needs = await ClusterConnection.OrNullAsync(Tasks.ReadNeedsAsync(cancellationToken));
        if (await Store.CheckLockAsync(cancellationToken) is { } held)
        {
            Pass(held with { Status = CheckStatus.Warning, Remedy = "the hosts are changed when that operation has finished" });
        }

        return Pass(FolderChecks.Membership(Folder.Config, [.. running], [.. ignored, .. Fleet.Excluded]));
    }

    /// <summary>Checks that no host which is to become a member has a foreign etcd.</summary>
    protected bool CheckNewMembers(IReadOnlyDictionary<string, Uri> members) =>
        Pass(Fleet.Hosts.Where(host => members.ContainsKey(host.Name)).Select(host => host.EtcdIn(Folder.Config).Check()));

    /// <summary>Lets the hosts check the directory, and warns of the differences that the operation would apply besides its own.</summary>
    protected async Task<bool> ValidateAsync(CancellationToken cancellationToken)
    {
        if (!Pass(Certificates.FindPending()) || !CheckSuppliedCertificate() || !CheckMovedDatabase())
        {
            return false;
        }

        foreach (var (name, results) in await Fleet.PreviewAsync(Fleet.UpdateOf, cancellationToken))
        {
            var changes = string.Join("; ", Fleet[name].PackageChange.Union(results.SelectMany(result => result.Changes)));
            Pass(results.SelectMany(result => result.Checks).Where(check => check.Name != EtcdService.MembersCheck));
            if (changes.Length > 0)
            {
                Pass(new PreflightCheck("HostCurrent", CheckStatus.Warning, $"{name} is also updated: {changes}"));
            }
        }

        return Pass();
    }

    /// <summary>Checks the directory's postgres.database against that of the poolers' hosts.</summary>
    protected bool CheckMovedDatabase()
    {
        var present = Fleet.Hosts
            .Select(host => HostRoles.Parse(host.Survey.ConfigText, host.Name))
            .Where(roles => roles?.Pooler is not null)
            .Select(roles => roles!.Config.Postgres.Database);
        var wanted = Folder.Config.Postgres.Database;
        return Pass(_state is null
            ? MovedDatabaseCheck.JudgeWithoutStore(wanted, present)
            : MovedDatabaseCheck.Judge(_state.Redirect, wanted, present));
    }

    /// <summary>Checks an external certificate that the directory has, because every operation copies it to the hosts.</summary>
    protected bool CheckSuppliedCertificate() =>
        Folder.ContentOf(Folder.Config.Certificate.CertFile).Length == 0 || CheckCertificates(Fleet.Hosts);

    /// <summary>Checks the external certificate of these hosts.</summary>
    protected bool CheckCertificates(IEnumerable<ManagedHost> hosts) =>
        Pass(hosts.Select(host => CertificateChecks.FindUnusable(Folder, Fleet.RolesOf(host.Name), host.Survey, Time.GetUtcNow())));

    /// <summary>Adds a step of the workstation or of the whole cluster.</summary>
    protected void Add(string name, string text, Func<CancellationToken, Task> action, TimeSpan? timeout = null) =>
        Step(name, text, null, timeout ?? StepTimeout, token => DetailOfAsync(action(token)));

    /// <summary>Adds a step that changes these hosts, if there are any. It waits for other operations of a running cluster.</summary>
    protected void AddOn(
        IReadOnlyCollection<string> hosts, string name, string text, Func<CancellationToken, Task> action, TimeSpan? timeout = null) =>
        Step(name, text, hosts, timeout ?? StepTimeout, async token =>
        {
            var isClusterRunning = Verification.Before is not null;
            if (isClusterRunning)
            {
                await WaitForLockAsync(token);
            }

            return await DetailOfAsync(action(token));
        });

    /// <summary>Adds a step that sends an order to each of these hosts at once.</summary>
    protected void AddEach(string name, string text, IReadOnlyList<ManagedHost> hosts, Func<string, HostOrder> order) =>
        AddOn([.. hosts.Select(host => host.Name)], name, text, token => HostFleet.RunAsync(hosts, order, token));

    /// <summary>Adds a step that changes the cluster directory, and issues the certificates that it then lacks.</summary>
    protected void AddSave(string text, Action? edit = null) => Add("folder", text, token => Task.Run(() =>
    {
        edit?.Invoke();
        Folder.Save();
        Folder.RenewCertificates();
    }, token));

    /// <summary>Adds the step that updates etcd's users and roles, unless an administrator manages those.</summary>
    /// <param name="enforces">True to enable etcd's authentication too. False leaves it as it is.</param>
    protected void AddUsers(bool enforces)
    {
        if (Store.ManagesUsers)
        {
            Add("roles", "give each certificate its role in etcd", token => Store.UpdateUsersAsync(enforces, token));
        }
    }

    /// <summary>
    /// Adds the steps that apply the cluster directory to these hosts, one after another, so that a failure leaves the remaining hosts as
    /// they are.
    /// </summary>
    protected void AddRollout(IEnumerable<string> hosts)
    {
        foreach (var name in hosts)
        {
            AddOn([name], "update", "copy the configuration, and reload the services",
                token => Fleet[name].RunAsync(Fleet.UpdateOf(name), token));
        }
    }

    protected void AddVerify() => Add("verify", "wait until Test-PgCluster passes",
        token => Tasks.UseAsync(cluster => Verification.RunAsync(cluster, Fleet.Excluded.Count > 0 ? Fleet.Names : null, token)));

    /// <summary>The report shows the text that a step's action returns, if it returns any.</summary>
    private static async Task<string> DetailOfAsync(Task action)
    {
        await action;
        return action is Task<string> described ? await described : "";
    }

    // A step waits until the cluster lock is free, but does not take it. Holding it would keep a leader that cannot serve clients from
    // stepping down.
    private Task WaitForLockAsync(CancellationToken cancellationToken) => Time.UntilAsync(
        StepTimeout, async () => await Store.CheckLockAsync(cancellationToken) is { } held ? new(held.Reason, held.Evidence) : null,
        cancellationToken);

    protected override async Task<OperationReport> RunStepsAsync(IOperationObserver? observer, CancellationToken cancellationToken)
    {
        using var held = IsNested ? null : Folder.Lock();
        if (Folder.HasConfig)
        {
            Folder.Revisions.Record();
        }

        var report = await base.RunStepsAsync(observer, cancellationToken);
        return report.Error is null ? report : report with
        {
            Outcome = OperationOutcome.NeedsOperator,
            Error = IsNested ? report.Error : $"{report.Error.TrimEnd('.')}; {HowToContinue}",
        };
    }

    protected override async Task RecordAsync(OperationReport report)
    {
        // After a failure, the cluster may have no etcd, or the directory no certificate for it.
        if (report.Outcome == OperationOutcome.Succeeded)
        {
            await using var cluster = ClusterConnection.Open(Folder.ConfigFile);
            await cluster.RecordAsync(report);
            if (AppliesDirectory)
            {
                await Store.RecordRevisionAsync();
            }
        }
    }
}

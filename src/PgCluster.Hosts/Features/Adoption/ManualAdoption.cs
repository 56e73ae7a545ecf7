namespace PgCluster.Hosts;

/// <summary>
/// The operation of New-PgCluster -Adopt on hosts whose agents were set up by hand. It creates the cluster directory from their
/// configuration, and replaces their CA, whose key it does not have. The servers keep running, and the roles keep their passwords.
/// </summary>
/// <param name="surveys">The hosts; empty if the cluster directory of an earlier run is continued.</param>
internal sealed class ManualAdoption(HostRequest hosts, ClusterSetupRequest request, IReadOnlyList<HostSurvey> surveys, TimeProvider time)
    : SetupOperation(hosts, time)
{
    /// <summary>Further lines: the options that a host sets as variables, and whether PgCluster has set up its pooler.</summary>
    public static string SurveyScript => $"""
        sed -n 's/^\(PGCLUSTER_[A-Z_]*\)=.*/variable=\1/p' {HostTexts.Folder}/environment 2>/dev/null || true
        [ ! -f {DeclaredFile.DropIn(HostRoles.PoolerUnit, "").Path} ] || echo pooler_drop_in=yes

        """;

    /// <inheritdoc cref="CredentialReplacement.Confirm"/>
    public required Func<string, Task<bool>> Confirm { get; init; }

    private AdoptionRecord Record => new(Folder);

    /// <summary>True once the hosts may have certificates of the directory. They have their files in its layout by then.</summary>
    private bool HasNewAuthorities => Folder.Authorities.Exist || Fleet.Next.AreCertificatesPending || Fleet.Next.ArePasswordsPending;

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var isDeclared = surveys.Count == 0 || await DeclareAsync(cancellationToken);
        if (isDeclared && !HasNewAuthorities)
        {
            await SurveyIdentitiesAsync(cancellationToken);
        }

        return CreatePlan(new OperationPlan { Kind = OperationKinds.AdoptHosts, Cluster = request.Name, Checks = Checks }, AddSteps);
    }

    /// <summary>Drafts the cluster directory from the hosts' files. False if a check has failed.</summary>
    private async Task<bool> DeclareAsync(CancellationToken cancellationToken)
    {
        var found = new ManualCluster(surveys);
        if (!Pass(found.Check(request)))
        {
            return false;
        }

        var primary = found.Primary;
        var files = await ReadFilesAsync(primary.Survey.Target, primary.Roles, cancellationToken);
        var declaration = new ManualDeclaration(found, files.Survey);
        foreach (var (name, content) in declaration.Files)
        {
            Folder.Draft(Folder.In(name), content);
        }

        Folder.Document = declaration.Tables.ToDocument(Folder);
        Folder.Remember(found.Hosts.Select(host => host.Survey.Target with { Name = host.Roles.Name }));
        Folder.DraftProbePassword();
        Record.DraftManual();
        return Pass(declaration.Check()) && Pass(FolderChecks.Layout(Folder));
    }

    /// <summary>Reads the certificate with which each host works now, and checks that the host could take the directory's files.</summary>
    private async Task SurveyIdentitiesAsync(CancellationToken cancellationToken)
    {
        var first = await Task.WhenAll(Folder.Hosts.Select(host => Fleet.SurveyAsync(Folder.TargetOf(host), cancellationToken)));
        if (!Pass(first.Select(host => host.Obstacle ?? HostChecks.Clock(host.Survey))))
        {
            return;
        }

        foreach (var host in first.OrderBy(host => host.Survey.Servers.Any(server => server.IsPrimary)))
        {
            var present = new HostRoles(new ConfigDocument(host.Survey.ConfigText, HostTexts.ConfigFile).Config, host.Name);
            Fleet.Hosts.Add(await ReadFilesAsync(host.Survey.Target, present, cancellationToken));
        }

        var previews = await Fleet.PreviewAsync(name => [LayoutOf(name)], cancellationToken);
        Pass(previews.Values.SelectMany(results => results[0].Checks));
    }

    private Task<ManagedHost> ReadFilesAsync(SshTarget target, HostRoles host, CancellationToken cancellationToken) => Fleet.SurveyAsync(
        target, HostScripts.Survey([]) + HostScripts.ReadFiles(host.Account, host.Files.Select(file => file.Path)), cancellationToken);

    /// <summary>The order that gives a host the directory's configuration, and its present certificate under the usual names.</summary>
    private HostOrder LayoutOf(string name)
    {
        var survey = Fleet[name].Survey;
        var tls = new ConfigDocument(survey.ConfigText, HostTexts.ConfigFile).Config.Tls;
        var order = Fleet.Order(HostTask.Configure, name);
        FileCopy[] identity =
        [
            new($"{HostTexts.Folder}/tls/ca.pem", survey.ContentOf(tls.CaFile), IsSecret: false),
            new($"{HostTexts.Folder}/tls/host.pem", string.Concat(PemText.CertificatesOf(survey.ContentOf(tls.CertFile))), IsSecret: false),
            new($"{HostTexts.Folder}/tls/host.key", survey.ContentOf(tls.KeyFile), IsSecret: true),
        ];

        // The flag lets the order record the owners, which is otherwise refused on a running host.
        return order with { Files = [.. identity, .. order.Files], IsNewCluster = true };
    }

    private void AddSteps()
    {
        if (!HasNewAuthorities)
        {
            Add("folder", $"write the configuration and passwords to {Folder.Path}", token => Task.Run(Folder.Save, token));
            foreach (var host in Fleet.Hosts)
            {
                AddOn([host.Name], "update", "install this version of PgCluster, record the owners, and reload the daemons",
                    token => host.RunAsync([LayoutOf(host.Name)], token));
            }
        }

        if (!Record.IsFinished)
        {
            Add("certificates", "replace the certificates by those of a new CA; all other holders need new credentials", ReplaceAsync,
                UnlimitedTimeout);
            Add("finish", "record that the adoption is complete", token => Task.Run(Record.Finish, token));
        }

        AddVerify();
    }

    private async Task ReplaceAsync(CancellationToken cancellationToken)
    {
        var replacement = new CredentialReplacement(Arguments, [], Time) { Confirm = Confirm, IsNested = true, IsAdoption = true };
        if ((await replacement.PlanAsync(cancellationToken)).Refusal is { } refusal)
        {
            throw refusal;
        }

        var report = await replacement.RunAsync(null, cancellationToken);
        Folder.Reload();
        if (report.Error is { } error)
        {
            throw new PgClusterException(report.ErrorReason ?? Reason.NeedsOperator, error);
        }
    }
}

using System.Text.Json;

namespace PgCluster.Hosts;

/// <summary>
/// The workstation's handle on one host. It has the result of the host's survey, and sends it requests (<see cref="HostOrder"/>) over ssh,
/// which the program pgcluster runs there.
/// </summary>
/// <param name="package">The package file of pgcluster for the host's architecture; null if the workstation has none.</param>
internal sealed class ManagedHost(HostSurvey survey, PackageFile? package, TimeProvider time)
{
    private readonly SshHost _ssh = new(survey.Target, time);

    public HostSurvey Survey => survey;

    public string Name => survey.Name;

    /// <summary>True if the host has exactly the package that the workstation would install.</summary>
    public bool HasPackage { get; private set; } = (package?.Version, package?.Hash) == (survey.PackageVersion, survey.PackageHash);

    public IEnumerable<string> PackageChange => HasPackage ? [] : [$"install pgcluster {package?.Version}"];

    /// <summary>Why the host cannot take orders; null if it can.</summary>
    public PreflightCheck? Obstacle => HostChecks.Access(survey) is { Status: CheckStatus.Failed } access ? access : CheckPackage();

    /// <summary>
    /// False if the host's certificate has another name, which means that ssh has reached another host of the cluster. True for a host
    /// without a certificate.
    /// </summary>
    public bool HasOwnName => (CertifiedName ?? Name) == Name;

    /// <summary>Null if the host has no certificate.</summary>
    public string? CertifiedName => PemText.Read(survey.Pem("tls/host.pem"))?.Names[0];

    public bool HasMemberCertificate => PemText.Read(survey.Pem("../etcd/member.pem"))?.ExpiresAt > time.GetUtcNow();

    /// <summary>Without a package to send, the host's own program takes the orders. Null if it understands them.</summary>
    public PreflightCheck? CheckProgram() => package is not null || PackageFile.IsThisRelease(survey.PackageVersion) ? null : new(
        "HostPackages", CheckStatus.Failed, $"{Name} has pgcluster {survey.PackageVersion}, which is not the version of this program",
        "use the PowerShell module, or the program pgcluster of that version", Reason.NotSupportedHere);

    public EtcdOwnership EtcdIn(ClusterConfig config) => new(new(config, Name), survey.Etcd);

    public bool HasExpired(params string[] files) => files.Any(file => PemText.Read(survey.Pem(file))?.ExpiresAt < time.GetUtcNow());

    public async Task InstallPackageAsync(CancellationToken cancellationToken)
    {
        if (!HasPackage)
        {
            await _ssh.RunAsync(HostPlatform.Current.Scripts.InstallPackage(package!), cancellationToken);
            HasPackage = true;
        }
    }

    /// <summary>A dry run: returns the checks and planned changes of each order, and changes nothing on the host.</summary>
    public Task<HostResult[]> PreviewAsync(IEnumerable<HostOrder> orders, CancellationToken cancellationToken) =>
        SendAsync([.. orders.Select(order => order with { IsPreview = true })], afterwards: "", cancellationToken);

    /// <summary>Installs the workstation's package of pgcluster if the host lacks it, and runs the orders.</summary>
    /// <returns>A description of the applied changes.</returns>
    public async Task<string> RunAsync(HostOrder[] orders, CancellationToken cancellationToken)
    {
        await InstallPackageAsync(cancellationToken);
        return await ApplyAsync(orders, cancellationToken);
    }

    /// <summary>Like <see cref="RunAsync"/>, but keeps the installed package pgcluster, whose upgrade would reload the daemons.</summary>
    public async Task<string> ApplyAsync(HostOrder[] orders, CancellationToken cancellationToken)
    {
        var results = await SendAsync(orders, afterwards: "", cancellationToken);
        ThrowIfRefused(results);
        return string.Join("; ", results.SelectMany(result => result.Changes));
    }

    /// <summary>Runs a script that controls another program than pgcluster.</summary>
    public async Task RunScriptAsync(string script, CancellationToken cancellationToken) => await _ssh.RunAsync(script, cancellationToken);

    /// <summary>One script runs the order and removes the package, because a host without its files is no longer recognized.</summary>
    public async Task UninstallAsync(HostOrder order, CancellationToken cancellationToken)
    {
        // The script would also remove the package after a refused order, which leaves the secrets.
        ThrowIfRefused(await PreviewAsync([order], cancellationToken));
        await SendAsync([order], $"\n{{\n{HostPlatform.Current.Scripts.RemovePackage}\n}} >/dev/null", cancellationToken);
    }

    public async Task<IReadOnlyList<FileCopy>> ReadFilesAsync(CancellationToken cancellationToken) =>
        (await PreviewAsync([new(HostTask.Read, Name, Config: null)], cancellationToken))[0].Files;

    private void ThrowIfRefused(HostResult[] results)
    {
        if (results.SelectMany(result => result.Checks).FirstOrDefault(check => check.Status == CheckStatus.Failed) is { } failed)
        {
            throw new PgClusterException(failed.Reason, failed.InOneLine()) { Target = Name };
        }
    }

    private PreflightCheck? CheckPackage()
    {
        if (package is null)
        {
            return HostChecks.NoPackage(survey);
        }

        if (!package.IsOfThisRelease)
        {
            return new(HostPlatform.PackagesCheck, CheckStatus.Failed,
                $"the package has version {package.Version}, which is not that of this module",
                "omit -Package, or use the module of that version", Reason.InvalidArgument);
        }

        if (package.IsOlderThan(survey.PackageVersion))
        {
            return new(HostPlatform.PackagesCheck, CheckStatus.Failed,
                $"{Name} has pgcluster {survey.PackageVersion}, which is newer than {package.Version}",
                "upgrade the module on this machine", Reason.NotSupportedHere);
        }

        return null;
    }

    /// <param name="afterwards">Further lines of the script.</param>
    private async Task<HostResult[]> SendAsync(HostOrder[] orders, string afterwards, CancellationToken cancellationToken)
    {
        var json = JsonSerializer.Serialize(orders, HostJson.Default.HostOrderArray);
        var output = await _ssh.RunAsync(HostScripts.RunOrders(json, HasPackage ? null : package) + afterwards, cancellationToken);

        // A login banner may precede the result.
        return JsonSerializer.Deserialize(output.Trim().Split('\n')[^1], HostJson.Default.HostResultArray)!;
    }
}

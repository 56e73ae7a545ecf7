using PgCluster.Engine.Poolers;

namespace PgCluster.Hosts;

/// <summary>An operation of New-PgCluster, which ends with a cluster directory.</summary>
internal abstract class SetupOperation(HostRequest request, TimeProvider time) : HostOperation(request, time)
{
    public string PasswordFile => Folder.PasswordFile;

    /// <summary>The applications' libpq URI on this machine, after the run. The roles of existing data are not known here.</summary>
    public virtual string ConnectionString => UriOf(role: null);

    /// <summary>Chooses the operation by what runs on the hosts, or by what an earlier run has recorded.</summary>
    /// <param name="confirm">Asks the operator whether to continue.</param>
    public static async Task<SetupOperation> ChooseAsync(
        HostRequest hosts, ClusterSetupRequest request, Func<string, Task<bool>> confirm, TimeProvider time, CancellationToken token)
    {
        var folder = new ClusterFolder(hosts.Folder, time);
        var source = new AdoptionRecord(folder).Source;
        HostSurvey[] surveys = [];
        if (request.Adopt && !folder.HasConfig)
        {
            var script = HostScripts.Survey([]) + PatroniScripts.Survey + ManualAdoption.SurveyScript;
            var targets = request.Nodes.Select(SshTarget.Parse).ToList();
            surveys = await Task.WhenAll(targets.Select(target => new SshHost(target, time).SurveyAsync(script, token)));
            source = FindSource(surveys);
        }

        if (!request.Adopt || source is null)
        {
            return new ClusterSetup(hosts, request, time);
        }

        request.VerifyWithManager();
        return source == AdoptionRecord.Patroni
            ? new PatroniHostAdoption(hosts, request, surveys, time)
            : new ManualAdoption(hosts, request, surveys, time) { Confirm = confirm };
    }

    /// <summary>The URI with the poolers or, in a cluster without any, with the servers.</summary>
    protected string UriOf(string? role)
    {
        var config = Folder.Config;
        var login = new ClientLogin(config.Postgres.Database, role, CaFile: null);
        return config.Poolers.Count > 0
            ? ClientConnectionString.Build(ClientDriver.Libpq, config, login with { CaFile = config.Presented.CaFile })
            : DirectAdvice.For(ClientDriver.Libpq, config, login with { Target = DirectTarget.Primary }, site: null).ConnectionString;
    }

    /// <exception cref="PgClusterException">A host cannot be surveyed, so it is unknown what manages its server.</exception>
    private static string? FindSource(HostSurvey[] surveys)
    {
        if (surveys.Select(HostChecks.Access).FirstOrDefault(check => check.Status == CheckStatus.Failed) is { } failed)
        {
            throw new PgClusterException(failed.Reason, failed.InOneLine());
        }

        if (surveys.Any(host => new PatroniSurvey(host).ProcessCount > 0))
        {
            return AdoptionRecord.Patroni;
        }

        // A host with a revision has a cluster directory already. ClusterSetup refuses it with the remedy for that.
        return surveys.Any(host => host.ConfigText.Length > 0 && host.Revision is null) ? AdoptionRecord.Manual : null;
    }
}

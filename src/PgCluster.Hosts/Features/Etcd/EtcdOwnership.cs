using System.Text.RegularExpressions;

namespace PgCluster.Hosts;

/// <summary>
/// Verifies on a host that etcd is ours, as ownership.etcd says. That is the default, so a file that was written by hand may say it of the
/// etcd that a former manager has left on the same hosts.
/// A host that has neither our member nor a foreign etcd may get a member.
/// </summary>
internal sealed partial class EtcdOwnership(HostRoles host, EtcdSurvey survey)
{
    public const string CheckName = "StoreOwner";

    public const string ManualRemedy =
        "maintain that etcd with its own tools; New-PgCluster -Adopt records it as external, and keeps the running cluster";

    /// <summary>True if PgCluster has configured this host's etcd for this cluster.</summary>
    public bool IsOurs => host.Config.Ownership.OwnsEtcd && HasOurSettings && Foreign is null;

    /// <summary>The sign of an etcd that PgCluster has not configured; null if there is none.</summary>
    public string? Foreign => FindForeignService() ?? (HasOurSettings ? null : FindForeignFiles());

    private bool HasOurSettings => EtcdSettings.AreOf(host.Config.Name, survey.Settings);

    private string DataDirectory => EtcdSettings.DataDirectory(host.Config.Name);

    private int Port => host.EtcdMembers.GetValueOrDefault(host.Name)?.Port ?? EtcdPlacement.ClientPortOf(host.Config);

    /// <summary>Null if PgCluster may change this host's etcd, or start one.</summary>
    public PreflightCheck? Check()
    {
        if (Foreign is not { } sign)
        {
            return null;
        }

        var remedy = host.RunsEtcd ? ManualRemedy : "use a host without another etcd";
        return new(
            CheckName, CheckStatus.Failed, $"{host.Name} has an etcd that PgCluster did not set up for this cluster: {sign}", remedy,
            Reason.ForeignServer);
    }

    // Signs in the unit and the processes. They count even beside our settings, because version 0.4.0 wrote its settings on hosts where no
    // etcd reads them.
    private string? FindForeignService()
    {
        if (OwnLocation().IsMatch(survey.Unit + "\n" + string.Join('\n', EtcdSettings.Assignments(survey.Settings))))
        {
            return $"{HostRoles.EtcdUnit} has its own configuration file or data directory";
        }

        if (survey.HasUnit && !survey.UnitFiles.Contains(EtcdSettings.File))
        {
            return $"{HostRoles.EtcdUnit} does not read {EtcdSettings.File}";
        }

        // A member that has run with our settings stays ours beside an etcd on other ports, and with an administrator's drop-ins.
        var hasRun = HasOurSettings && survey.DataDirectories.Contains(DataDirectory);
        var isServing = hasRun && survey.IsUnitRunning;
        if (!isServing && survey.IsListening(Port) && survey.OtherProcesses.FirstOrDefault() is { } process)
        {
            return $"it runs as process {process}";
        }

        if (hasRun)
        {
            return null;
        }

        if (survey.UnitFiles.FirstOrDefault(file => file != EtcdSettings.File) is { } other)
        {
            return $"{HostRoles.EtcdUnit} reads {other}";
        }

        return survey.OtherUnits.FirstOrDefault() is { } unit ? $"the unit {unit} starts etcd" : null;
    }

    /// <summary>Signs of another etcd on a host that does not have our settings.</summary>
    private string? FindForeignFiles()
    {
        if (EtcdSettings.AreSet(survey.Settings))
        {
            return $"{EtcdSettings.File} has other settings";
        }

        if (OwnAddress().IsMatch(survey.Unit))
        {
            return $"{HostRoles.EtcdUnit} has its own addresses";
        }

        if (survey.OtherProcesses.FirstOrDefault() is { } process)
        {
            return $"it runs as process {process}";
        }

        if (survey.IsListening(Port) && !survey.IsUnitRunning)
        {
            return Invariant($"port {Port} is in use");
        }

        if (survey.ConfigFiles.FirstOrDefault() is { } file)
        {
            return $"{file} exists";
        }

        return survey.DataDirectories.FirstOrDefault(IsForeignData) is { } data ? $"{data} has its data" : null;
    }

    private bool IsForeignData(string directory)
    {
        if (directory == EtcdSurvey.DefaultData)
        {
            return survey.HasDefaultKeys;
        }

        // A directory with our name, or a kept copy of it, is ours if our drop-in exists. Our member has then lost only its settings.
        var hasOurName = directory == DataDirectory || directory.StartsWith(DataDirectory + ".", StringComparison.Ordinal);
        return !(hasOurName && survey.HasDropIn);
    }

    [GeneratedRegex("-config-file|-data-dir|ETCD_CONFIG_FILE=")]
    private static partial Regex OwnLocation();

    [GeneratedRegex("_URLS=|-urls")]
    private static partial Regex OwnAddress();
}

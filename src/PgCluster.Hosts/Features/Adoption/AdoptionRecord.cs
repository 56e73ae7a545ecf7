namespace PgCluster.Hosts;

/// <summary>
/// The file "adoption" of a cluster directory. It has what a repeated run or an undo cannot learn from the hosts, because the former
/// manager may no longer run.
/// </summary>
internal sealed class AdoptionRecord(ClusterFolder folder)
{
    public const string Patroni = "patroni";
    public const string Manual = "manual";

    private const string Finished = "finished=yes";

    /// <summary><see cref="Patroni"/> or <see cref="Manual"/>; null if the directory has no such adoption.</summary>
    public string? Source => folder.HasConfig ? Values["from"].FirstOrDefault() : null;

    public bool IsFinished => Values.Contains("finished");

    public bool IsInterrupted => Source is not null && !IsFinished;

    /// <summary>True if an operator had paused Patroni before the adoption.</summary>
    public bool WasPaused => Values.Contains("paused");

    /// <summary>The logical slots that Patroni has copied to the standbys.</summary>
    public IReadOnlyList<string> CopiedSlots => [.. Values["copied_slot"]];

    public string File => folder.In("adoption");

    private ILookup<string, string> Values => HostSurvey.Parse(folder.Read(File));

    /// <summary>The systemd unit of Patroni on a node.</summary>
    public string UnitOf(string node) => Values["unit." + node].FirstOrDefault()
        ?? throw new PgClusterException(Reason.InvalidConfiguration, $"{File} has no line unit.{node}=UNIT with the service of Patroni");

    public void DraftManual() => folder.Draft(File, HostTexts.Lines($"from={Manual}"));

    public void DraftPatroni(IEnumerable<(string Node, string Unit)> units, IEnumerable<string> copiedSlots, bool wasPaused)
    {
        List<string> lines = [$"from={Patroni}", .. units.Select(one => $"unit.{one.Node}={one.Unit}")];
        lines.AddRange(copiedSlots.Where(SshTarget.IsName).Select(slot => $"copied_slot={slot}"));
        if (wasPaused)
        {
            lines.Add("paused=yes");
        }

        folder.Draft(File, HostTexts.Lines([.. lines]));
    }

    public void Finish()
    {
        folder.Draft(File, folder.Read(File) + Finished + "\n");
        folder.Save();
    }
}

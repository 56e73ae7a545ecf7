using System.Text.RegularExpressions;

namespace PgCluster.Hosts;

/// <summary>Finds the pgBackRest configuration of a running server from its archive_command.</summary>
internal static partial class PatroniBackups
{
    /// <summary>The files that pgBackRest reads by default, in its order.</summary>
    public static IReadOnlyList<string> UsualFiles { get; } = ["/etc/pgbackrest/pgbackrest.conf", "/etc/pgbackrest.conf"];

    /// <summary>
    /// The options of [backup] for that stanza; null if the command is another, or if its configuration is not in a usual place. Nothing is
    /// scheduled, because further full backups would make the administrator's retention expire older ones sooner.
    /// </summary>
    /// <param name="present">Those of <see cref="UsualFiles"/> that the host has.</param>
    public static BackupConfig? Find(string archiveCommand, IEnumerable<string> present)
    {
        var stanza = Stanza().Match(archiveCommand).Groups[1].Value;
        var named = ConfigOption().Match(archiveCommand).Groups[1].Value;
        var file = named.Length > 0 ? named : present.FirstOrDefault("");

        // The user postgres controls the command, and a new host gets this file from root.
        if (!ArchivePush().IsMatch(archiveCommand) || !SshTarget.IsName(stanza) || !OwnPlace().IsMatch(file))
        {
            return null;
        }

        return new()
        {
            ConfigFile = file,
            Stanza = stanza,
            FullInterval = TimeSpan.Zero,
            IncrementalInterval = TimeSpan.Zero,
            TestInterval = TimeSpan.Zero,
        };
    }

    [GeneratedRegex(@"\bpgbackrest\b.*\sarchive-push\s")]
    private static partial Regex ArchivePush();

    [GeneratedRegex(@"--stanza[= ]+[""']?([^\s""']+)")]
    private static partial Regex Stanza();

    [GeneratedRegex(@"--config[= ]+[""']?([^\s""']+)")]
    private static partial Regex ConfigOption();

    [GeneratedRegex(@"^/etc/pgbackrest(/[\w-]+)?\.conf\z")]
    private static partial Regex OwnPlace();
}

using PgCluster.Client;

namespace PgCluster.Cmdlets;

/// <summary>
/// The clusters that can be named without a path: the TOML files and the cluster directories in the user's configuration folder and in
/// the machine's.
/// </summary>
internal static class ClusterCatalog
{
    private static readonly EnumerationOptions Accessible = new() { IgnoreInaccessible = true };

    /// <summary>The user's folder, then the machine's.</summary>
    private static string[] Folders =>
    [
        Path.Combine(FindConfigHome(), "pgcluster"),
        .. OperatingSystem.IsWindows() ? [] : (string[])["/etc/pgcluster"],
    ];

    /// <summary>Lists the clusters. One in the user's folder hides one of the same name in the machine's.</summary>
    public static List<KnownCluster> Read()
    {
        List<KnownCluster> known = [];
        foreach (var folder in Folders.Where(Directory.Exists))
        {
            var hidden = known.Select(k => k.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
            known.AddRange(ReadFolder(folder).Where(k => !hidden.Contains(k.Name)));
        }

        return known;
    }

    /// <summary>The file of the one cluster that has this name, or whose file has it.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>: there is none, or more than one.</exception>
    public static string FileOf(string name) => Find(name)?.File ?? throw new PgClusterException(
        Reason.InvalidConfiguration,
        $"cluster '{name}' was not found in {string.Join(" or ", Folders)}"
        + $"{(Read() is [_, ..] known ? $" (available: {string.Join(", ", known.Select(k => k.Name).Distinct())})" : "")}")
    {
        Target = name,
        Remedy = $"specify the path of the cluster's configuration file, or put a link to its directory into {Folders[0]}",
    };

    /// <summary>Like <see cref="FileOf"/>, but returns null if there is none.</summary>
    public static KnownCluster? Find(string name)
    {
        var known = Read();
        var byFile = known.FindAll(k => name.Equals(k.FileName, StringComparison.OrdinalIgnoreCase));
        return (byFile.Count > 0 ? byFile : known.FindAll(k => name.Equals(k.Name, StringComparison.OrdinalIgnoreCase))) switch
        {
            [var only] => only,
            [] => null,
            var several => throw new PgClusterException(
                Reason.InvalidConfiguration, $"more than one cluster is named '{name}': {string.Join(", ", several.Select(k => k.File))}")
            {
                Target = name,
                Remedy = "specify the name or the path of one of these files",
            },
        };
    }

    /// <summary>The clusters of one folder. A file hides a directory with the same name, or of the same cluster.</summary>
    private static List<KnownCluster> ReadFolder(string folder)
    {
        var files = Directory.EnumerateFiles(folder, "*.toml", Accessible).Order(StringComparer.Ordinal);
        List<KnownCluster> known = [.. files.Select(file => Describe(file, Path.GetFileNameWithoutExtension(file)))];
        var taken = known.SelectMany(k => new[] { k.Name, k.FileName }).ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (var directory in Directory.EnumerateDirectories(folder, "*", Accessible).Order(StringComparer.Ordinal))
        {
            var file = Path.Combine(directory, "cluster.toml");
            if (!File.Exists(file))
            {
                continue;
            }

            var cluster = Describe(file, Path.GetFileName(directory));
            if (!taken.Contains(cluster.Name) && !taken.Contains(cluster.FileName))
            {
                known.Add(cluster);
            }
        }

        return known;
    }

    private static KnownCluster Describe(string file, string fileName)
    {
        try
        {
            return new(ClusterConfiguration.ReadNames(file).Cluster, file, fileName);
        }
        catch (PgClusterException)
        {
            // An invalid file stays listed, so that it is not skipped silently. Opening it reports the error.
            return new(fileName, file, fileName);
        }
    }

    private static string FindConfigHome()
    {
        if (Environment.GetEnvironmentVariable("XDG_CONFIG_HOME") is { Length: > 0 } home)
        {
            return home;
        }

        if (OperatingSystem.IsWindows())
        {
            return Environment.GetFolderPath(Environment.SpecialFolder.ApplicationData);
        }

        var profile = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify);
        return Path.Combine(profile, ".config");
    }
}

/// <summary>A configuration file and the name of its cluster.</summary>
/// <param name="FileName">The name of the file without its extension, or the name of the cluster directory.</param>
internal sealed record KnownCluster(string Name, string File, string FileName);

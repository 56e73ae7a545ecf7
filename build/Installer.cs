namespace PgCluster.Build;

/// <summary>
/// Installs the packed module where every PowerShell of one user, or of all, finds it: <c>Import-Module PgCluster</c> needs no path then.
/// </summary>
public static class Installer
{
    /// <summary>
    /// Installs a module and returns its new folder. The same version that is there already is replaced as a whole; other versions stay.
    /// </summary>
    /// <param name="module">The folder of the packed module, named like its version, in one named like the module.</param>
    /// <param name="scope"><c>user</c> or <c>all</c>.</param>
    /// <exception cref="BuildException">There is no such scope, or the folder cannot be written.</exception>
    public static string Install(string module, string scope)
    {
        module = Path.TrimEndingDirectorySeparator(Path.GetFullPath(module));
        var modules = FindModules(scope);
        var target = Path.Combine(modules, Path.GetFileName(Path.GetDirectoryName(module)!), Path.GetFileName(module));

        // Both beside the folder of the modules: on its file system, so that a move is one step, and not where PowerShell looks for
        // modules.
        var staged = Path.Combine(Path.GetDirectoryName(modules)!, $".pgcluster-{Guid.NewGuid():n}");
        var replaced = staged + "-replaced";
        try
        {
            Files.MakeFolder(Path.GetDirectoryName(target)!);
            Copy(module, staged);
            if (Directory.Exists(target))
            {
                Directory.Move(target, replaced);
            }

            try
            {
                Directory.Move(staged, target);
            }
            catch when (Directory.Exists(replaced))
            {
                Directory.Move(replaced, target);
                throw;
            }
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
            Files.Remove(staged);
            throw new BuildException($"{target} cannot be written: {e.Message} {Remedy(scope)}");
        }

        Files.Remove(replaced);
        return target;
    }

    /// <summary>The folder in which PowerShell looks for modules by itself.</summary>
    static string FindModules(string scope) => (scope, OperatingSystem.IsWindows()) switch
    {
        ("user", false) => Path.Combine(Folder(Environment.SpecialFolder.LocalApplicationData), "powershell", "Modules"),
        ("user", true) => Path.Combine(Folder(Environment.SpecialFolder.MyDocuments), "PowerShell", "Modules"),
        ("all", false) => "/usr/local/share/powershell/Modules",
        ("all", true) => Path.Combine(Folder(Environment.SpecialFolder.ProgramFiles), "PowerShell", "Modules"),
        _ => throw new BuildException($"--scope is user or all, not '{scope}'"),
    };

    static string Folder(Environment.SpecialFolder folder) =>
        Environment.GetFolderPath(folder, Environment.SpecialFolderOption.DoNotVerify);

    static string Remedy(string scope) => (scope, OperatingSystem.IsWindows()) switch
    {
        ("all", false) => "Installing for all users requires root. Use sudo, or --scope user.",
        ("all", true) =>
            "Installing for all users requires an administrator; --scope user does not. A PowerShell that has loaded the module must be "
                + "closed first.",
        (_, true) => "A PowerShell that has loaded the module must be closed first.",
        _ => "The directory must belong to the current user.",
    };

    static void Copy(string from, string to)
    {
        Files.MakeFolder(to);
        foreach (var file in Directory.EnumerateFiles(from))
        {
            var copy = Path.Combine(to, Path.GetFileName(file));
            File.Copy(file, copy);
            Files.SetMode(copy, Files.IsExecutable(file) ? Files.Executable : Files.Readable);
        }

        foreach (var folder in Directory.EnumerateDirectories(from))
        {
            Copy(folder, Path.Combine(to, Path.GetFileName(folder)));
        }
    }
}

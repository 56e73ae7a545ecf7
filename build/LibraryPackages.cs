namespace PgCluster.Build;

/// <summary>Creates the NuGet packages of the two .NET libraries, and of the projects that they depend on.</summary>
static class LibraryPackages
{
    static readonly string[] Projects = ["PgCluster.Model", "PgCluster.Core", "PgCluster.Switchover", "PgCluster.Handoff"];

    /// <summary>Packs the projects, which must be built already. Returns the folder, which can be used as a NuGet source.</summary>
    /// <param name="folder">Null for artifacts/nuget.</param>
    public static async Task<string> WriteAsync(
        Repository repository, TextWriter log, CancellationToken cancellationToken, string? folder = null)
    {
        // Not the folder of the module's package: as a PowerShell repository, it would offer the libraries as modules.
        folder ??= repository.Path("artifacts", "nuget");
        foreach (var project in Projects)
        {
            await Tool.DotnetAsync(
                ["pack", repository.Path("src", project), "-c", Repository.Configuration, "--no-build", "-o", folder],
                log, cancellationToken);
        }

        return folder;
    }
}

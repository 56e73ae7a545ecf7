using System.Diagnostics;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Upgrade;

/// <summary>
/// The agent of a release, built once from the repository's own history: what is installed in the field has to work beside today's.
/// </summary>
/// <param name="release">The release's commit.</param>
public abstract class ReleasedAgent(string release) : IAsyncLifetime
{
    private readonly string _folder = Path.Combine(AppContext.BaseDirectory, $"released-{release}");

    /// <summary>Its program.</summary>
    internal string Program => Path.Combine(_folder, "program", "pgcluster");

    public async ValueTask InitializeAsync()
    {
        if (File.Exists(Program))
        {
            return;
        }

        var source = Path.Combine(_folder, "source");
        Directory.CreateDirectory(source);
        await RunAsync("git", "-C", TestResults.Repository, "archive", "--output", source + ".tar", release);
        await RunAsync("tar", "-xf", source + ".tar", "-C", source);
        await RunAsync(
            "dotnet", "publish", Path.Combine(source, "src", "PgCluster.Agent"), "-c", "Release", "-o", Path.Combine(_folder, "new"),
            "-p:RunAnalyzers=false", "-nodeReuse:false");

        // Last, so that the program exists only when it is complete.
        Directory.Move(Path.Combine(_folder, "new"), Path.Combine(_folder, "program"));
    }

    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return ValueTask.CompletedTask;
    }

    private async Task RunAsync(string program, params string[] arguments)
    {
        using var process = Process.Start(
            new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        var output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        Assert.True(
            process.ExitCode == 0, $"could not build release {release}, which needs a clone with history: {string.Concat(output).Trim()}");
    }
}

/// <summary>The first release.</summary>
public sealed class FirstRelease() : ReleasedAgent("ea5a2a7");

/// <summary>Version 0.1.0.</summary>
public sealed class Release010() : ReleasedAgent("d8fa9a2");

/// <summary>Version 0.2.0.</summary>
public sealed class Release020() : ReleasedAgent("e5e80ba9");

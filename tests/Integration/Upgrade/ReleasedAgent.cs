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
    private string? _missing;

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
        var repository = AppContext.BaseDirectory[..AppContext.BaseDirectory.IndexOf(
            $"{Path.DirectorySeparatorChar}artifacts{Path.DirectorySeparatorChar}", StringComparison.Ordinal)];
        _missing = await RunAsync("git", "-C", repository, "archive", "--output", source + ".tar", release)
            ?? await RunAsync("tar", "-xf", source + ".tar", "-C", source)
            ?? await RunAsync(
                "dotnet", "publish", Path.Combine(source, "src", "PgCluster.Agent"), "-c", "Release", "-o", Path.Combine(_folder, "new"));
        if (_missing is null)
        {
            // Last, so that it stands for a whole one.
            Directory.Move(Path.Combine(_folder, "new"), Path.Combine(_folder, "program"));
        }
    }

    /// <summary>False where it cannot be built, as in a clone without history.</summary>
    internal bool Exists => _missing is null;

    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return ValueTask.CompletedTask;
    }

    /// <summary>Skips the test that calls it, with the reason, where it cannot be built.</summary>
    internal void Require()
    {
        if (_missing is not null)
        {
            Assert.Skip($"there is no agent of release {release}: {_missing}");
        }
    }

    // What went wrong; null when nothing did.
    private static async Task<string?> RunAsync(string program, params string[] arguments)
    {
        using var process = Process.Start(
            new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        var output = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        return process.ExitCode == 0 ? null : $"{program} failed: {string.Concat(output).Trim()}";
    }
}

/// <summary>The first release.</summary>
public sealed class FirstRelease() : ReleasedAgent("ea5a2a7");

/// <summary>The release before this one.</summary>
public sealed class PreviousRelease() : ReleasedAgent("d8fa9a2");

using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Upgrade;

/// <summary>
/// The agent of a release, built once from the repository's own history: what is installed in the field has to work beside today's.
/// </summary>
/// <param name="release">The release's commit.</param>
public abstract class ReleasedAgent(string release) : IAsyncLifetime
{
    internal string Program { get; private set; } = "";

    public async ValueTask InitializeAsync() => Program = Path.Combine(
        (await ProgramCache.RunAsync(Path.Combine(TestResults.Repository, "build", "released.sh"), "agent", release)).Trim(), "pgcluster");

    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return ValueTask.CompletedTask;
    }
}

/// <summary>The first release.</summary>
public sealed class FirstRelease() : ReleasedAgent("ea5a2a7");

/// <summary>Version 0.1.0.</summary>
public sealed class Release010() : ReleasedAgent("d8fa9a2");

/// <summary>Version 0.2.0.</summary>
public sealed class Release020() : ReleasedAgent("e5e80ba9");

/// <summary>Version 0.3.0.</summary>
public sealed class Release030() : ReleasedAgent("16071dfe");

using PgCluster.Playground;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups;

/// <summary>A cluster with the shipped settings, TLS and backups, whose nodes have the programs of two major versions.</summary>
/// <param name="from">The version with which the cluster is created.</param>
/// <param name="options">The options that differ from those of a new cluster.</param>
internal class VersionLab(int from, int to, int nodes = 3, Dictionary<string, string>? options = null) : BackupLab
{
    private string? _pgBackRest;

    /// <summary>Has a symbolic link for each version. It belongs to this lab, so a test may remove a link.</summary>
    internal string Root => Path.Combine(Home, "versions");

    protected override int Nodes => nodes;

    protected override bool Tls => true;

    protected override Dictionary<string, string> Settings => new(options ?? [])
    {
        ["postgres.bin_directory"] = BinOf(from),
        ["backup.passphrase_file"] = PassphraseFile,
        ["agent.handoff_directory"] = Path.Combine(Home, "run"),
    };

    internal string BinOf(int major) => $"{Root}/{major}/bin";

    public override async ValueTask InitializeAsync()
    {
        await ProgramCache.RunAsync("cp", "-aT", await PostgresVersion.SideBySideAsync(from, to), Root);
        _pgBackRest = await RecentPgBackRest.GetAsync();
        await base.InitializeAsync();
    }

    private protected override PlaygroundManager MakeManager()
    {
        var programs = PlaygroundPrograms.Find();
        return new(
            null, TimeProvider.System, playground => new AgentLauncher(playground.AgentExecutable),
            () => _pgBackRest is null ? programs : programs with { SearchPath = [_pgBackRest, .. programs.SearchPath] });
    }
}

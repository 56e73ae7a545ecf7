using System.Text.RegularExpressions;

namespace PgCluster.Tests.Unit.Architecture;

/// <summary>A session without the options of OwnSession would resolve names as the owner of its database wishes.</summary>
public sealed partial class PrivilegedSessionTests
{
    // Database moves have no access to the adapters, and protect their sessions themselves. A playground creates its own databases.
    private static readonly string[] OtherProjects = ["PgCluster.Switchover", "PgCluster.Playground"];

    /// <summary>UserQuery and WriteLoad log in as their caller, and are meant to behave as applications do.</summary>
    [Fact]
    public void Only_PostgresConnection_and_UpstreamLink_open_the_sessions_of_the_agent() => Assert.Equal(
        ["PostgresConnection.cs", "UpstreamLink.cs", "UserQuery.cs", "WriteLoad.cs"],
        FilesWith(Driver()).Select(Path.GetFileName).Order(StringComparer.Ordinal));

    /// <summary>The exceptions only log in to a pooler or for physical replication, or verify that the programs exist.</summary>
    [Fact]
    public void Every_program_that_runs_SQL_gets_the_options_of_the_agent() => Assert.Equal(
        ["PoolerConversion.cs", "ProgramTrial.cs", "ReplicationTrial.cs", "ServerInspection.cs"],
        FilesWith(Program()).Except(FilesWith(Options())).Select(Path.GetFileName).Order(StringComparer.Ordinal));

    private static IEnumerable<string> FilesWith(Regex code) => SourceTree.Files("src", "*.cs")
        .Where(file => !OtherProjects.Any(project => file.Contains(project, StringComparison.Ordinal)))
        .Where(file => code.IsMatch(File.ReadAllText(SourceTree.PathOf(file))));

    [GeneratedRegex(@"new Npgsql(Connection|\w*DataSourceBuilder)\(|Npgsql(Connection|\w*DataSourceBuilder) \w+ = new\(|"
        + @"NpgsqlDataSource\.Create|new \w+ReplicationConnection\(")]
    private static partial Regex Driver();

    [GeneratedRegex(@"""(psql|vacuumdb|reindexdb|clusterdb|pg_amcheck|pg_dump|pg_dumpall|pg_restore|pg_upgrade|pg_rewind)""|psql -X")]
    private static partial Regex Program();

    [GeneratedRegex(@"OwnSession\.(Upgrade)?Options|\.SuperuserArguments\(")]
    private static partial Regex Options();
}

using Microsoft.Extensions.Logging;
using NSubstitute;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Node;
using PgCluster.Engine.Operations;
using PgCluster.Engine.Ports;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Health;

public sealed class UntestedVersionTests
{
    public static TheoryData<string?, bool> Versions => new()
    {
        { null, false }, { "14.2", false }, { $"{PostgresVersions.NewestTested}.6", false },
        { $"{PostgresVersions.NewestTested + 1}.0", true }, { $"{PostgresVersions.NewestTested + 2}beta1", true },
    };

    [Theory]
    [MemberData(nameof(Versions))]
    public void The_checks_warn_of_a_version_newer_than_those_tested(string? version, bool warns)
    {
        var sound = CheckupTests.Sound;
        var view = sound.View.Server("pg02", server => server with { ServerVersion = version });

        var checks = Checkup.Run(sound with { View = view }).Where(check => check.Name == "ServerVersion");

        Assert.Equal(warns ? ["Warning pg02"] : [], checks.Select(check => $"{check.Status} {check.Evidence.Split(':')[0]}"));
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task The_agent_logs_an_untested_version_once(string? version, bool warns)
    {
        var (server, log) = (ServerSubstitute.Create(), new RecordingLogger<UntestedVersionTests>());
        var status = new PostgresStatus { Role = NodeRole.Primary, State = NodeState.Running, ServerVersion = version };
        server.ProbeAsync(Arg.Any<CancellationToken>()).Returns(status, status with { ServerVersion = null }, status);
        using var agent = new Agent(CheckupTests.Sound.Config, server, log);

        for (var round = 0; round < 3; round++)
        {
            await agent.ProbeAsync(TestContext.Current.CancellationToken);
        }

        Assert.Equal(warns ? [(2091, LogLevel.Warning)] : [], log.Entries.Select(entry => (entry.Id, entry.Level)));
    }

    private sealed class Agent(ClusterConfig config, IPostgresServer server, ILogger log)
        : AgentContext(config.Nodes[0], config, server, Substitute.For<IClusterStore>(), new FakeTimeProvider(), log, "1", "host")
    {
        public override void LogFailure(PgClusterException error) => throw error;

        public override void LogUnexpectedError(Exception error) => throw error;
    }
}

using Microsoft.Extensions.Logging.Abstractions;
using NSubstitute;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Managers.Pacemaker;

namespace PgCluster.Tests.Unit.Pacemaker;

public sealed class PacemakerDataDirectoryTests
{
    private static readonly NodeConfig Node = new() { Name = "pg01", Host = "pg01", Agent = new("pg01", 8432), Http = new("pg01", 8433) };

    private readonly IPacemaker _pacemaker = Substitute.For<IPacemaker>();

    [Fact]
    public async Task The_data_directory_defaults_to_that_of_the_resource()
    {
        _pacemaker.ReadAsync(TestContext.Current.CancellationToken).ReturnsForAnyArgs(RecordedCib.Parse("healthy"));

        Assert.Equal(Node with { DataDirectory = "/var/lib/postgresql/main" }, await CompleteAsync(Node));
    }

    [Fact]
    public async Task Pacemaker_is_not_queried_for_a_configured_data_directory()
    {
        var named = Node with { DataDirectory = "/data" };

        Assert.Equal(named, await CompleteAsync(named));
        await _pacemaker.DidNotReceiveWithAnyArgs().ReadAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task The_query_is_retried_until_Pacemaker_responds()
    {
        _pacemaker.ReadAsync(TestContext.Current.CancellationToken).ReturnsForAnyArgs(
            _ => throw new PgClusterException(Reason.PacemakerUnavailable, "down"), _ => Task.FromResult(RecordedCib.Parse("healthy")));

        Assert.Equal("/var/lib/postgresql/main", (await CompleteAsync(Node)).DataDirectory);
    }

    [Fact]
    public async Task An_unknown_resource_is_a_configuration_error()
    {
        _pacemaker.ReadAsync(TestContext.Current.CancellationToken).ReturnsForAnyArgs(RecordedCib.Parse("healthy"));

        var error = await Assert.ThrowsAsync<PgClusterException>(() => CompleteAsync(Node, "other"));
        Assert.Equal((Reason.InvalidConfiguration, "pg01"), (error.Reason, error.Target));
        Assert.StartsWith(
            "node pg01 has no data_directory, and it could not be read from Pacemaker: Pacemaker has no resource other", error.Message,
            StringComparison.Ordinal);
    }

    private Task<NodeConfig> CompleteAsync(NodeConfig node, string resource = "") => PacemakerDataDirectory.CompleteAsync(
        node, _pacemaker, new PacemakerConfig { Resource = resource, PollInterval = TimeSpan.FromMilliseconds(1) }, TimeProvider.System,
        NullLogger.Instance, TestContext.Current.CancellationToken);
}

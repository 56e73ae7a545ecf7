using PgCluster.Playground.Hosts;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>
/// Hosts made of namespaces can be reached only from their own network, so an explicit test is run there in a second process.
/// </summary>
internal static class HubTest
{
    private const string HostsVariable = "PGCLUSTER_TEST_HOSTS";

    /// <summary>Creates a network, runs the explicit test in it, and removes it. Skips where that is not possible.</summary>
    public static async Task RunAsync(Type tests, string method)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && OsAccount.IsRoot, "hosts are made of namespaces, and only root may make them");
        var token = TestContext.Current.CancellationToken;
        HostNetwork network;
        try
        {
            network = await HostNetwork.CreateAsync(new HostNetworkOptions(), TimeProvider.System, token);
        }
        catch (PgClusterException e) when (e.Reason is Reason.NotSupportedHere or Reason.MissingProgram)
        {
            Assert.Skip(e.Message);
            return;
        }

        try
        {
            var inside = network.AtHub(new ProgramCommand(
                Path.ChangeExtension(tests.Assembly.Location, null),
                ["-noColor", "-showLiveOutput", "-explicit", "only", "-method", $"{tests.FullName}.{method}"]));
            var environment = new Dictionary<string, string?>(network.Environment) { [HostsVariable] = network.Root };
            var result = await ProgramRunner.RunAsync(
                inside with { Environment = environment }, TimeSpan.FromMinutes(8), TimeProvider.System, token);

            Assert.True(result.ExitCode == 0, result.Output + result.Error);
            Assert.Contains("Total: 1, Errors: 0, Failed: 0, Skipped: 0", result.Output, StringComparison.Ordinal);
            TestContext.Current.TestOutputHelper!.WriteLine(result.Output);
        }
        finally
        {
            await network.RemoveAsync(CancellationToken.None);
        }
    }

    /// <summary>In the explicit test: the network that it runs in.</summary>
    public static HostNetwork OpenNetwork()
    {
        var root = Environment.GetEnvironmentVariable(HostsVariable);
        Assert.SkipWhen(string.IsNullOrEmpty(root), "not applicable: it is the other test that runs this one, where the hosts are");
        return HostNetwork.Open(root, TimeProvider.System);
    }
}

namespace PgCluster.Tests.Integration.Simulation;

/// <summary>The program of tests/Simulation, which needs a process of its own.</summary>
internal static class Simulator
{
    /// <summary>Returns its output. When it fails, the test fails with the end of that output, which has the seed and the trace.</summary>
    public static async Task<string> RunAsync(params string[] arguments)
    {
        var program = new ProgramCommand(Path.Combine(AppContext.BaseDirectory, "PgCluster.Tests.Simulation"), arguments);
        var result = await ProgramRunner.RunAsync(
            program, TimeSpan.FromHours(6), TimeProvider.System, TestContext.Current.CancellationToken);
        Assert.True(result.ExitCode == 0, string.Join('\n', $"{result.Output}{result.Error}".Split('\n').TakeLast(400)));
        return result.Output;
    }
}

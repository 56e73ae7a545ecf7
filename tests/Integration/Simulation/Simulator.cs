namespace PgCluster.Tests.Integration.Simulation;

/// <summary>The program of tests/Simulation, which needs a process of its own.</summary>
internal static class Simulator
{
    public const string Program = "PgCluster.Tests.Simulation";

    /// <summary>Returns its output. When it fails, the test fails with the end of that output, which has the seed and the trace.</summary>
    public static async Task<string> RunAsync(params string[] arguments)
    {
        var result = await TryAsync(AppContext.BaseDirectory, arguments);
        Assert.True(result.ExitCode == 0, string.Join('\n', $"{result.Output}{result.Error}".Split('\n').TakeLast(400)));
        return result.Output;
    }

    public static Task<ProgramResult> TryAsync(string folder, string[] arguments) =>
        BackgroundProgram.RunAsync(new(Path.Combine(folder, Program), arguments));
}

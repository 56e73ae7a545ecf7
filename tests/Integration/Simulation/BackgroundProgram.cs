namespace PgCluster.Tests.Integration.Simulation;

/// <summary>Runs a program in the processor time that the clusters of other tests leave.</summary>
internal static class BackgroundProgram
{
    // Linux may schedule each session as a group. The nice value of a process then counts only within its session.
    private const string LowerPriority = """echo 19 2>/dev/null >/proc/self/autogroup; exec nice -n 19 "$@" """;

    public static Task<ProgramResult> RunAsync(ProgramCommand command) => ProgramRunner.RunAsync(
        command with { FileName = "setsid", Arguments = ["sh", "-c", LowerPriority, "sh", command.FileName, .. command.Arguments] },
        TimeSpan.FromHours(8), TimeProvider.System, TestContext.Current.CancellationToken);
}

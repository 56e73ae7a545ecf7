using System.Diagnostics;
using System.Text.Json;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Bench.Switchover;

/// <summary>A move by <c>pgcluster switchover start</c>: in a process of its own, whose memory is the move's alone.</summary>
internal sealed record CommandCopy(Dictionary<string, double> StepSeconds, double PeakMegabytes)
{
    /// <summary>The steps that do what pg_dump and pg_restore do.</summary>
    public static readonly string[] Steps = ["schema", "track", "copy", "indexes"];

    public static async Task<CommandCopy> RunAsync(string source, string target, CancellationToken cancellationToken)
    {
        string[] arguments = ["switchover", "start", "--source", source, "--target", target, "--yes", "--json"];
        using var process = Process.Start(
            new ProcessStartInfo(TestAgent.Path, arguments) { RedirectStandardOutput = true, RedirectStandardError = true })!;
        await using var kill = cancellationToken.Register(process.Kill);
        var said = Task.WhenAll(
            process.StandardOutput.ReadToEndAsync(cancellationToken), process.StandardError.ReadToEndAsync(cancellationToken));
        var peak = await PeakBytesAsync(process, cancellationToken);
        using var json = process.ExitCode == 0
            ? JsonDocument.Parse((await said)[0])
            : throw new InvalidOperationException(string.Concat(await said));
        var seconds = json.RootElement.GetProperty("report").GetProperty("steps").EnumerateArray()
            .ToLookup(step => step.GetProperty("name").GetString(), step => step.GetProperty("elapsed_seconds").GetDouble());
        return new(Steps.ToDictionary(name => name, name => seconds[name].Single()), peak / 1e6);
    }

    /// <summary>Returns when the process has ended. The kernel keeps the peak only as long as it lives.</summary>
    private static async Task<long> PeakBytesAsync(Process process, CancellationToken cancellationToken)
    {
        long peak = 0;
        try
        {
            for (; !process.HasExited; await Task.Delay(200, cancellationToken))
            {
                process.Refresh();
                peak = Math.Max(peak, process.PeakWorkingSet64);
            }
        }
        catch (InvalidOperationException)
        {
            await process.WaitForExitAsync(cancellationToken);
        }

        return peak;
    }
}

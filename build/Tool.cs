using System.Diagnostics;
using System.Globalization;

namespace PgCluster.Build;

/// <summary>Runs programs and ends what it started when the build is cancelled or a budget is over.</summary>
static class Tool
{
    /// <summary>Options of a build that leave the analyzers out, in a way that makes the next ordinary build run them.</summary>
    public static readonly string[] WithoutAnalyzers = ["-p:IsImplicitlyTriggeredBuild=true", "-p:OptimizeImplicitlyTriggeredBuild=true"];

    // Compilers end before profiling their own code pays, and make much garbage: this saves two fifths of their time. The size is
    // hexadecimal, 64 MB.
    static readonly Dictionary<string, string> ForCompilers = new()
    {
        ["DOTNET_TieredPGO"] = "0",
        ["DOTNET_gcServer"] = "0",
        ["DOTNET_gcConcurrent"] = "0",
        ["DOTNET_GCgen0size"] = "4000000",
    };

    /// <summary>Whether a program is on the PATH.</summary>
    public static bool IsInstalled(string program) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .Any(folder => File.Exists(Path.Combine(folder, program)));

    /// <summary>
    /// Runs a program to its end; its lines go to <paramref name="output"/>. Returns its exit code, or null when the budget was over first.
    /// </summary>
    /// <param name="program">A file, or a name on the PATH; an assembly is run by dotnet.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="output">Takes the lines of both its streams.</param>
    /// <param name="budget">How long it may take; null for as long as it wants.</param>
    /// <param name="cancellationToken">Ends it, children included.</param>
    /// <param name="environment">Variables to set.</param>
    /// <param name="toStop">
    /// After the budget it is interrupted, as by Ctrl+C, and has this long to end by itself; null to end it at once.
    /// </param>
    public static async Task<int?> RunAsync(
        string program, IEnumerable<string> arguments, TextWriter output, TimeSpan? budget, CancellationToken cancellationToken,
        IReadOnlyDictionary<string, string>? environment = null, TimeSpan? toStop = null)
    {
        // Who is started in the background of a shell ignores interrupts, and so would its child.
        using var process = toStop is null
            ? Start(program, arguments, environment)
            : Start("env", ["--default-signal=INT", .. Words(program), .. arguments], environment);
        using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        if (budget is { } limit)
        {
            over.CancelAfter(limit);
        }

        try
        {
            var copying = Task.WhenAll(CopyAsync(process.StandardOutput, output), CopyAsync(process.StandardError, output));
            await process.WaitForExitAsync(over.Token);

            // A process that it left behind with its streams must not keep us here for ever.
            await copying.WaitAsync(TimeSpan.FromSeconds(10), over.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!copying.IsCompleted)
            {
                throw new BuildException($"{Path.GetFileName(program)} ended and left a process behind that holds its output open");
            }

            return process.ExitCode;
        }
        catch (OperationCanceledException)
        {
            if (toStop is { } toEnd && !cancellationToken.IsCancellationRequested)
            {
                await InterruptAsync(process, toEnd, cancellationToken);
            }

            process.Kill(entireProcessTree: true);
            cancellationToken.ThrowIfCancellationRequested();
            return null;
        }
    }

    /// <summary>
    /// Runs a program and returns its standard output; its standard error goes to <paramref name="errors"/>. The token is looked at only
    /// before the start: a program that changes something is left to finish, and Ctrl+C on a terminal reaches it anyway.
    /// </summary>
    /// <exception cref="BuildException">It failed.</exception>
    public static async Task<string> ReadAsync(
        string program, IEnumerable<string> arguments, TextWriter errors, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var process = Start(program, arguments, null);
        var copying = CopyAsync(process.StandardError, errors);
        var text = await process.StandardOutput.ReadToEndAsync(CancellationToken.None);
        await copying;
        await process.WaitForExitAsync(CancellationToken.None);
        return process.ExitCode == 0
            ? text
            : throw new BuildException(
                $"{Path.GetFileName(program)} {string.Join(' ', arguments)} ended with exit code {process.ExitCode}\n{text}".TrimEnd());
    }

    /// <summary>
    /// Runs the .NET command line. It says nothing when all goes well; when not, every line goes to <paramref name="output"/> once.
    /// </summary>
    /// <exception cref="BuildException">It failed.</exception>
    public static async Task DotnetAsync(IEnumerable<string> arguments, TextWriter output, CancellationToken cancellationToken)
    {
        // A build node that stays behind would hold the pipes of whoever started the build open.
        string[] all = [.. arguments, "-v", "quiet", "-nodeReuse:false"];
        using var said = new StringWriter();
        if (await RunAsync("dotnet", all, said, null, cancellationToken, ForCompilers) is not 0)
        {
            foreach (var line in said.ToString().Split(Environment.NewLine).Where(l => l.Length > 0).Distinct(StringComparer.Ordinal))
            {
                output.WriteLine(line);
            }

            throw new BuildException($"dotnet {string.Join(' ', arguments)} failed");
        }
    }

    static async Task InterruptAsync(Process process, TimeSpan toStop, CancellationToken cancellationToken)
    {
        using var kill = Start("kill", ["-INT", process.Id.ToString(CultureInfo.InvariantCulture)], null);
        using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        over.CancelAfter(toStop);
        await process.WaitForExitAsync(over.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    static string[] Words(string program) => program.EndsWith(".dll", StringComparison.OrdinalIgnoreCase) ? ["dotnet", program] : [program];

    static Process Start(string program, IEnumerable<string> arguments, IReadOnlyDictionary<string, string>? environment)
    {
        string[] words = [.. Words(program), .. arguments];
        var start = new ProcessStartInfo(words[0], words[1..])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true
        };
        start.Environment["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1";
        start.Environment["DOTNET_NOLOGO"] = "1";
        foreach (var (name, value) in environment ?? new Dictionary<string, string>())
        {
            start.Environment[name] = value;
        }

        var process = Process.Start(start) ?? throw new BuildException($"{program} did not start");

        // Nobody answers questions here: whoever asks one gets the end of the input.
        process.StandardInput.Close();
        return process;
    }

    static async Task CopyAsync(StreamReader from, TextWriter to)
    {
        while (await from.ReadLineAsync() is { } line)
        {
            lock (to)
            {
                to.WriteLine(line);
                to.Flush();
            }
        }
    }
}

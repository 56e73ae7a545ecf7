namespace PgCluster.Hosts;

/// <summary>
/// A host that is reached with the system's <c>ssh</c>. Scripts and files travel on standard input, so no secret is an argument.
/// </summary>
internal sealed class SshHost(SshTarget target, TimeProvider time)
{
    // The timeout of the caller's step applies instead.
    private static readonly TimeSpan Unlimited = TimeSpan.FromDays(1);
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromMinutes(3);

    private const int SshFailure = 255;

    // Only one script at a time may change a host. A run that was interrupted may have left its script running.
    private const string LockFile = "/run/pgcluster-setup.lock";
    private const string Exclusive = $"flock --close {LockFile}";

    // A survey waits for such a script, because a plan from its half-finished state would be wrong by the time that it runs. The wait is
    // limited, because a host whose survey times out counts as down.
    private const string WaitForScript = $"[ ! -e {LockFile} ] || flock --shared --timeout 90 {LockFile} true || true\n";

    /// <summary>Inspects the host without changing it.</summary>
    /// <param name="script">The surveys of <see cref="HostScripts"/>.</param>
    public async Task<HostSurvey> SurveyAsync(string script, CancellationToken cancellationToken)
    {
        try
        {
            var askedAt = time.GetUtcNow();
            var login = await SendAsync("sh", HostScripts.Login, SurveyTimeout, cancellationToken);
            if (login.ExitCode != 0)
            {
                return login.ExitCode == SshFailure
                    ? new(target, "", askedAt) { Unreachable = Cause(login) }
                    : new(target, login.Output, askedAt) { Unprivileged = Cause(login) };
            }

            var survey = await SendAsync(AsRoot("sh -e"), Whole(WaitForScript + script), SurveyTimeout, cancellationToken);
            return new(target, login.Output + survey.Output, askedAt) { Unreachable = survey.ExitCode == 0 ? null : Cause(survey) };
        }
        catch (PgClusterException e) when (e.Reason == Reason.StepTimeout)
        {
            return new(target, "", time.GetUtcNow()) { Unreachable = e.Message };
        }
    }

    /// <summary>Runs a shell script as root, and returns its output.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.HostUnreachable"/>, <see cref="Reason.HostSetupFailed"/>.</exception>
    public async Task<string> RunAsync(string script, CancellationToken cancellationToken)
    {
        var result = await SendAsync(AsRoot($"{Exclusive} sh -e"), Whole(script), Unlimited, cancellationToken);
        return result.ExitCode == 0
            ? result.Output
            : throw new PgClusterException(
                result.ExitCode == SshFailure ? Reason.HostUnreachable : Reason.HostSetupFailed,
                $"on {target.Name}: {Cause(result)}") { Target = target.Name };
    }

    private Task<ProgramResult> SendAsync(string command, string input, TimeSpan timeout, CancellationToken cancellationToken) =>
        ProgramRunner.RunAsync(
            new ProgramCommand(
                "ssh",
                ["-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10", "--", target.Destination, command])
            {
                Input = input.ReplaceLineEndings("\n"),
            },
            timeout, time, cancellationToken);

    /// <summary>Wraps a command so that it runs with sudo, unless the login is root.</summary>
    private static string AsRoot(string command) => $"sh -c '[ \"$(id -u)\" = 0 ] || set -- sudo -n \"$@\"; exec \"$@\"' sh {command}";

    /// <summary>
    /// Puts a script into braces. The shell reads such a group to its end before it runs it, so a script that was cut off does nothing,
    /// and no command can consume the rest of the script from standard input.
    /// </summary>
    private static string Whole(string script) =>
        $"{{\ncd /\numask 022\nunset LANGUAGE\nexport LC_ALL=C.UTF-8 {HostPlatform.Current.Scripts.UnattendedVariables}\n"
        + $"{script}\n}} </dev/null\n";

    /// <summary>The last five lines of the error output, or of the standard output if there is none.</summary>
    private static string Cause(ProgramResult result)
    {
        var text = result.Error.Trim().Length > 0 ? result.Error : result.Output;
        var lines = text.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return string.Join("; ", lines.TakeLast(5));
    }
}

using System.Runtime.CompilerServices;
using System.Threading.Channels;
using OsProcess = System.Diagnostics.Process;

namespace PgCluster.Adapters.Pacemaker;

/// <content>Receives Pacemaker's notifications.</content>
internal sealed partial class PacemakerTools
{
    // The variable in which crm_mon passes the result of an action to its external agent.
    private const string Told = "CRM_notify_desc=";

    // The exit code of setpriv for a missing program.
    private const int NotFound = 127;

    public async IAsyncEnumerable<string> WatchAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var told = Channel.CreateUnbounded<string>();
        var started = new TaskCompletionSource<OsProcess>(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(() => Listen(started, told.Writer)) { IsBackground = true, Name = "crm_mon" }.Start();
        using var monitor = await started.Task;
        try
        {
            await foreach (var what in told.Reader.ReadAllAsync(cancellationToken))
            {
                yield return what;
            }
        }
        finally
        {
            monitor.Kill(entireProcessTree: true);
        }
    }

    /// <summary>
    /// Runs crm_mon and forwards its notifications. A parent-death signal stops it with this process, because it would otherwise read EOF
    /// in an endless loop. The kernel sends that signal when the thread that started crm_mon exits.
    /// </summary>
    private void Listen(TaskCompletionSource<OsProcess> started, ChannelWriter<string> told)
    {
        using var root = DaemonRights.AsRoot();
        try
        {
            // crm_mon runs env after each resource action. The variables that env prints arrive mixed with crm_mon's screen output.
            var monitor = ProgramRunner.Start(new ProgramCommand(
                "setpriv", ["--pdeathsig", "TERM", "--", Path.Combine(_directory, "crm_mon"), "--external-agent", "/usr/bin/env"])
            {
                Environment = new Dictionary<string, string?> { ["TERM"] = "vt100" },
            });
            started.SetResult(monitor);
            while (monitor.StandardOutput.ReadLine() is { } line)
            {
                if (line.StartsWith(Told, StringComparison.Ordinal))
                {
                    told.TryWrite(line[Told.Length..]);
                }
            }

            monitor.WaitForExit();
            if (monitor.ExitCode == NotFound)
            {
                told.TryComplete(new PgClusterException(Reason.MissingProgram, "could not start 'crm_mon': the program was not found"));
            }
        }
        catch (PgClusterException e)
        {
            started.TrySetException(e);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or InvalidOperationException)
        {
            // The watch was stopped.
        }
        finally
        {
            told.TryComplete();
        }
    }
}

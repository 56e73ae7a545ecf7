using System.Diagnostics.CodeAnalysis;
using OsProcess = System.Diagnostics.Process;

namespace PgCluster.Adapters.Process;

/// <summary>
/// Starts programs that outlive this process. Each has its own session, so neither Ctrl+C nor a terminal hangup reaches it, and has only a
/// log file open. This process remains their parent and reaps them while it runs.
/// </summary>
internal static class DetachedProcess
{
    // The shell gets the command as positional parameters, opens the log, and execs the program. The pid stays the same, because setsid
    // forks only in a process group leader. A new log is private, because servers log failed statements with their data and passwords.
    private const string Script =
        "log=$1; shift; [ -e \"$log\" ] || (umask 077; : >>\"$log\") 2>/dev/null; exec setsid -- \"$@\" </dev/null >>\"$log\" 2>&1";

    /// <summary>Starts a program, and returns when the shell has executed it.</summary>
    /// <param name="logFile">The file to which output is appended. The program's user creates it if it is missing.</param>
    /// <param name="cancellationToken">Cancels the wait, but does not stop the program.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.MissingProgram"/> when it cannot be started or the log not be written.
    /// </exception>
    [SuppressMessage("Reliability", "CA2000:Dispose objects before losing scope", Justification = "The caller owns what is returned.")]
    public static async Task<OsProcess> StartAsync(ProgramCommand command, string logFile, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var process = ProgramRunner.Start(command with
        {
            FileName = "/bin/sh",
            Arguments = ["-c", Script, "sh", logFile, command.FileName, .. command.Arguments],
        });
        process.StandardInput.Close();
        process.StandardOutput.Close();

        // Completes when the shell has redirected its standard error, or has reported why it could not.
        var complaint = await process.StandardError.ReadToEndAsync(CancellationToken.None);
        process.StandardError.Close();
        if (complaint.Length == 0)
        {
            return process;
        }

        await process.WaitForExitAsync(CancellationToken.None);
        process.Dispose();
        throw new PgClusterException(Reason.MissingProgram, $"could not start '{command.FileName}': {complaint.Trim()}");
    }
}

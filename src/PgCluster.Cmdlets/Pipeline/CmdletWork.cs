using System.Management.Automation;
using System.Runtime.ExceptionServices;

namespace PgCluster.Cmdlets;

/// <summary>
/// A part of a cmdlet's work, which runs off the pipeline thread from its creation on. Its output waits in a queue of its own until the
/// pipeline thread calls <see cref="Finish"/>, so several parts can run at once and still write in order.
/// </summary>
internal sealed class CmdletWork : IDisposable
{
    private readonly CancellationTokenSource _cancel;
    private readonly Task _worker;

    public CmdletWork(AsyncPgCmdlet cmdlet, Func<CmdletPipeline, CancellationToken, Task> work, CancellationToken stop)
    {
        _cancel = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Pipeline = new CmdletPipeline(cmdlet, _cancel);
        _worker = Task.Run(
            async () =>
            {
                CmdletPipeline.Current = Pipeline;
                try
                {
                    await work(Pipeline, _cancel.Token);
                }
                finally
                {
                    Pipeline.Complete();
                }
            },
            CancellationToken.None);
    }

    public CmdletPipeline Pipeline { get; }

    /// <summary>Writes the output until the work has ended. Call it on the pipeline thread.</summary>
    /// <returns>The exception that PowerShell threw during a write, and the error of the work itself.</returns>
    public (ExceptionDispatchInfo? Thrown, ErrorRecord? Failure) Finish()
    {
        var thrown = Pipeline.Pump();
        try
        {
            _worker.GetAwaiter().GetResult();
        }
        catch (OperationCanceledException) when (_cancel.IsCancellationRequested)
        {
            // The cmdlet was stopped. Any other cancellation is a timeout, and therefore an error.
        }
#pragma warning disable CA1031 // Whatever the work threw becomes the cmdlet's error, or it would reach the user as a defect of PowerShell.
        catch (Exception e)
#pragma warning restore CA1031
        {
            return (thrown, ErrorTable.ToRecord(e));
        }

        return (thrown, null);
    }

    /// <summary>Cancels work that has not ended, and discards its output.</summary>
    public void Dispose()
    {
        if (!_worker.IsCompleted)
        {
            _ = _cancel.CancelAsync();
            Pipeline.Discard();
        }

        Pipeline.Dispose();
        _cancel.Dispose();
    }
}

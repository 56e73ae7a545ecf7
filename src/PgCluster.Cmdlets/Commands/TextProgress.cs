using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Shows each text as the status of a progress bar.</summary>
internal sealed class TextProgress(CmdletPipeline pipeline, string title) : IProgress<string>
{
    private const int ActivityId = 7302;

    public void Report(string value) => pipeline.Progress(new ProgressRecord(ActivityId, title, value));
}

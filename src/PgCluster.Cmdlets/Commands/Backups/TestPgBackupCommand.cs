using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Proves a backup by restoring it into a temporary server and running <c>pg_amcheck</c>.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgBackup")]
[OutputType(typeof(BackupTestResult), typeof(bool), typeof(PSObject))]
public sealed class TestPgBackupCommand : ClusterCmdlet, ITestCmdlet
{
    /// <summary>The backup to restore. The default is the newest one.</summary>
    [Parameter(Position = 0, ValueFromPipelineByPropertyName = true)]
    [ValidateNotNullOrEmpty]
    public string? Label { get; set; }

    /// <summary>The node on which the temporary server runs. The default is a standby.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string? Node { get; set; }

    /// <summary>
    /// Your own checks. The script block receives the temporary server, with its <c>Host</c> and <c>Port</c>. The test fails if the script
    /// block throws, returns <c>$false</c>, or runs a program that fails last.
    /// </summary>
    [Parameter]
    [ValidateNotNull]
    public ScriptBlock? ScriptBlock { get; set; }

    /// <summary>A Pester file with your own checks. It receives the temporary server as the parameter <c>Server</c>.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? PesterPath { get; set; }

    /// <inheritdoc cref="ITestCmdlet.Quiet"/>
    [Parameter]
    public SwitchParameter Quiet { get; set; }

    /// <inheritdoc cref="ITestCmdlet.AsPester"/>
    [Parameter]
    public SwitchParameter AsPester { get; set; }

    // It restores a backup, and runs the caller's script.
    private protected override bool ReadsInParallel => false;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var checks = await UserChecks.CreateAsync(pipeline, Session, ScriptBlock, PesterPath);
        var result = await Client.Backups.TestAsync(
            Node, Label, checks,
            new TextProgress(pipeline, $"Test restore of {Session.Cluster}"),
            cancellationToken);
        await Verdict!.WriteAsync(pipeline, $"Backup of {Session}", [TestVerdict.Result("Restore", result.Passed, $"{result}")], [result]);
        if (result.Error is { } error && !Quiet && !AsPester)
        {
            var message = $"the test restore of {result.Label} failed: {error}";
            await pipeline.WriteErrorAsync(
                ErrorTable.ToRecord(new PgClusterException(Reason.RestoreFailed, message) { Target = result.Label }));
        }
    }
}

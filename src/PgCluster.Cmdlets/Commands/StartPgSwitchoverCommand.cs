using System.Management.Automation;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>
/// <c>Start-PgSwitchover</c>: moves the application to the other database, or back. Ctrl+C before the flip leaves the source in charge.
/// </summary>
[Cmdlet(VerbsLifecycle.Start, "PgSwitchover", SupportsShouldProcess = true, ConfirmImpact = ConfirmImpact.High)]
[OutputType(typeof(SwitchoverOperation), typeof(OperationReport), typeof(PlanStep))]
public sealed class StartPgSwitchoverCommand : SwitchoverCmdlet
{
    private PgClusterSession? _default;
    private PgClusterSession? _own;
    private string? _file;

    /// <summary>The way back instead, as long as the switchover was not completed.</summary>
    [Parameter]
    public SwitchParameter Rollback { get; set; }

    /// <summary>Return the report when it is over instead of an operation that runs in the background.</summary>
    [Parameter]
    public SwitchParameter Wait { get; set; }

    /// <summary>Why, for the history.</summary>
    [Parameter]
    [ValidateNotNull]
    public string Reason { get; set; } = "";

    /// <summary>
    /// The session of Connect-PgCluster whose poolers are paused, or the name of a connected cluster; the runspace's default when not
    /// given.
    /// </summary>
    [Parameter]
    [SessionFromName]
    [ArgumentCompleter(typeof(SessionCompleter))]
    public PgClusterSession? Connection { get; set; }

    /// <summary>Configuration file of that cluster.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? ConfigFile { get; set; }

    /// <inheritdoc/>
    protected override void PrepareProcess()
    {
        _default = RunspaceSessions.Current.Default;
        _file = ConfigFile is null ? null : GetUnresolvedProviderPathFromPSPath(ConfigFile);
    }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        ClusterConnection? cluster = null;
        var move = await Switchover.PrepareAsync(
            new MoveRequest(Rollback, Reason, Caller.Name) { Cluster = () => cluster }, cancellationToken);
        var prompt = new OperationPrompt(pipeline, move, $"Database move from {move.Plan.From} to {move.Plan.To}")
        {
            Change = $"Move the application from {move.Plan.From} to {move.Plan.To}: {OperationPrompt.CountSteps(move.Plan)}",
            Summary = Summary,
            OnStop = ("database move", "the active database does not change, and the copied data is kept for the next run"),
        };
        if (!await prompt.AskAsync())
        {
            return;
        }

        cluster = move.Plan.NeedsCluster ? FindCluster() : null;
        if (Wait)
        {
            await prompt.CarryOutAsync(cancellationToken);
            return;
        }

        await pipeline.WriteAsync(new SwitchoverOperation(move, Detach(), Interlocked.Exchange(ref _own, null)));
    }

    /// <inheritdoc/>
    protected override async ValueTask CloseAsync()
    {
        await base.CloseAsync();
        if (_own is { } own)
        {
            _own = null;
            await own.CloseAsync();
        }
    }

    private static string Summary(OperationReport report) => report.Outcome switch
    {
        OperationOutcome.Succeeded => $"The database move succeeded: {report.NewPrimary} is the active database.",
        OperationOutcome.RolledBack =>
            $"The database move stopped before the cutover, and {report.OldPrimary} is still active: {report.Error}.",
        _ => $"The database move needs an operator: {report.Error}.",
    };

    private ClusterConnection FindCluster()
    {
        if (Connection is { } given)
        {
            return given.Use();
        }

        if ((_file
            ?? (_default is null ? Environment.GetEnvironmentVariable(ClusterConfiguration.FileVariable) : null)) is { Length: > 0 } file)
        {
            _own = PgClusterSession.Open(file);
            return _own.Use();
        }

        return _default?.Use() ?? throw ErrorTable.Own(
            ErrorTable.NotConnected,
            "this database move pauses poolers, but no cluster is connected; only -Stop ReadOnly and -Stop Gate work without a cluster");
    }
}

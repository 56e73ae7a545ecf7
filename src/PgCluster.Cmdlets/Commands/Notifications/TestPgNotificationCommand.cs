using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Sends a test message from the agents to the notification receivers.</summary>
[Cmdlet(VerbsDiagnostic.Test, "PgNotification")]
[OutputType(typeof(bool), typeof(NotificationResult), typeof(PSObject))]
public sealed class TestPgNotificationCommand : ClusterCmdlet, ITestCmdlet
{
    /// <summary>The names of the receivers. The default is all receivers.</summary>
    [Parameter(Position = 0)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    public string[]? Name { get; set; }

    /// <summary>The nodes whose agents send the message. The default is all nodes.</summary>
    [Parameter(ValueFromPipeline = true)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Node { get; set; }

    /// <summary>Returns the result of each delivery instead of True or False.</summary>
    [Parameter]
    public SwitchParameter Detailed { get; set; }

    /// <inheritdoc cref="ITestCmdlet.Quiet"/>
    [Parameter]
    public SwitchParameter Quiet { get; set; }

    /// <inheritdoc cref="ITestCmdlet.AsPester"/>
    [Parameter]
    public SwitchParameter AsPester { get; set; }

    /// <inheritdoc/>
    private protected override bool ContinuesAfterError => true;

    // It sends messages.
    private protected override bool ReadsInParallel => false;

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        var diagnostics = await Client.GetDiagnosticsAsync(cancellationToken);
        var receivers = NamePattern.Require(
            diagnostics.Receivers, Name, name => name, "receiver in [[notifications]]", Reason.InvalidArgument);
        var nodes = NamePattern.Require(diagnostics.Nodes, Node, name => name, "node", Reason.NodeNotFound);
        var results = await Task.WhenAll(
            receivers.SelectMany(_ => nodes, (receiver, node) => diagnostics.TestNotificationAsync(node, receiver, cancellationToken)));
        if (results.Length == 0)
        {
            pipeline.Warning(diagnostics.Receivers.Count == 0
                ? $"Nothing was sent: the configuration of '{Session.Cluster}' has no [[notifications]]."
                : "Nothing was sent: -Name matches no receiver, or -Node matches no node.");
        }

        foreach (var result in results.Where(r => !r.Delivered && !Detailed && !Quiet && !AsPester))
        {
            pipeline.Warning($"{result.Node} could not notify {result.Name}: {result.Error}");
        }

        await Verdict!.WriteAsync(
            pipeline, $"Notifications of {Session}",
            [.. results.Select(r => TestVerdict.Result($"{r.Node} to {r.Name}", r.Delivered, $"{r}"))], Detailed ? results : null);
    }
}

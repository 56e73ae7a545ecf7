using System.Management.Automation;
using System.Management.Automation.Internal;
using System.Reflection;

namespace PgCluster.Cmdlets;

/// <summary>Finds the clusters that the arguments and the current pipeline object of a cmdlet belong to.</summary>
internal static class CmdletInput
{
    // PowerShell has no public access to an object that was bound by property name. A parameter that took every object by value would
    // let any input start a change.
    private static readonly PropertyInfo? PipelineObject =
        typeof(InternalCommand).GetProperty("CurrentPipelineObject", BindingFlags.Instance | BindingFlags.NonPublic | BindingFlags.Public);

    /// <summary>Call it on the pipeline thread.</summary>
    public static List<ClusterOrigin> Origins(PSCmdlet cmdlet) =>
    [
        .. cmdlet.MyInvocation.BoundParameters.Where(parameter => parameter.Key != nameof(ClusterCmdlet.Connection))
            .SelectMany(parameter => parameter.Value is string[] names ? names.Cast<object?>() : [parameter.Value])
            .Append(cmdlet.MyInvocation.ExpectingInput ? Piped(cmdlet) : null)
            .Select(ObjectOrigins.Of).OfType<ClusterOrigin>().Distinct(),
    ];

    private static object? Piped(PSCmdlet cmdlet) => PipelineObject is not null
        ? PipelineObject.GetValue(cmdlet)
        : throw new PgClusterException(Reason.NotSupportedHere, "the cluster of pipeline input is unknown in this version of PowerShell")
        {
            Remedy = "pass the object as an argument",
        };
}

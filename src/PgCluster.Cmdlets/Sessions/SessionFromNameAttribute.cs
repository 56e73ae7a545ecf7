using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Lets -Connection take the name of a cluster that is connected in this runspace, besides the session itself.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class SessionFromNameAttribute : ArgumentTransformationAttribute
{
    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData)
    {
        if ((inputData is PSObject wrapped ? wrapped.BaseObject : inputData) is not string name)
        {
            // PowerShell shows every record of the pipeline here before it looks at its properties: the only place where a cmdlet learns
            // whose it is.
            RunspaceSessions.Current.NotePipedCluster(
                inputData is null ? null : PSObject.AsPSObject(inputData).Properties["Cluster"]?.Value as string);
            return inputData;
        }

        return RunspaceSessions.Current.Open.FirstOrDefault(s => string.Equals(s.Cluster, name, StringComparison.OrdinalIgnoreCase))
            ?? throw new ArgumentTransformationMetadataException(
                $"cluster '{name}' is not connected in this runspace; run Connect-PgCluster first, or use -Name if this is the name "
                + "of a node, pooler or daemon (a piped string is read as a cluster name)");
    }
}

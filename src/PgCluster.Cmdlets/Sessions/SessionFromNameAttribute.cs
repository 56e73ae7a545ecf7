using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Lets -Connection take the name of a cluster that is connected in this runspace, besides the session itself.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class SessionFromNameAttribute : ArgumentTransformationAttribute
{
    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData)
    {
        if (ObjectOrigins.Unwrap(inputData) is not string name)
        {
            return inputData;
        }

        return RunspaceSessions.Current.Find(new(name))
            ?? throw new ArgumentTransformationMetadataException(
                $"cluster '{name}' is not connected in this runspace; run Connect-PgCluster first, or use -Name if this is the name "
                + "of a node, pooler or daemon (a piped string is read as a cluster name)");
    }
}

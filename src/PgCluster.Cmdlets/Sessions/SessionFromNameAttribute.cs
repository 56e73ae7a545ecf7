using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Lets -Connection take the name of a cluster that is connected in this runspace, besides the session itself.</summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class SessionFromNameAttribute : ArgumentTransformationAttribute
{
    /// <summary>True to accept also the clusters in the configuration folders.</summary>
    public bool OpensKnownClusters { get; set; }

    /// <inheritdoc/>
    public override object? Transform(EngineIntrinsics engineIntrinsics, object? inputData)
    {
        if (ObjectOrigins.Unwrap(inputData) is not string name)
        {
            return inputData;
        }

        // With this inner exception, a piped string that names no cluster can still bind to another parameter.
        return RunspaceSessions.Current.Find(new(name))
            ?? (OpensKnownClusters && ClusterCatalog.Find(name) is { } known
                ? PgClusterSession.ReferenceTo(known.File)
                : throw new ArgumentTransformationMetadataException(
                    $"cluster '{name}' is not connected in this runspace; run Connect-PgCluster first", new PSInvalidCastException()));
    }
}

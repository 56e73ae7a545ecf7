namespace PgCluster;

/// <summary>The options of a node that can change while it runs. Null leaves an option as it is.</summary>
internal interface INodeAttributes
{
    string? Site { get; }

    string? FailureDomain { get; }

    int? Weight { get; }

    bool? NoFailover { get; }

    bool? NoSync { get; }

    int? SyncPriority { get; }

    IReadOnlyList<string>? ReplicateFrom { get; }

    bool? CloneFrom { get; }

    bool? NoLoadBalance { get; }

    IReadOnlyList<string>? Tags { get; }
}

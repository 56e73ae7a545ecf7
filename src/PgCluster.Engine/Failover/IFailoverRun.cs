using PgCluster.Engine.Nodes;

namespace PgCluster.Engine.Failover;

/// <summary>One run of a failover's plan.</summary>
internal interface IFailoverRun : IAsyncDisposable
{
    /// <summary>The primary at this moment; null when there is none, or that is not known.</summary>
    string? Primary { get; }

    /// <summary>What the promotion did; null before it.</summary>
    Promotion? Promotion { get; }

    /// <summary>How the old primary went down; null when it did not, or that is not known.</summary>
    PostgresShutdown? Shutdown { get; }

    /// <summary>Every step of the plan with what carries it out.</summary>
    IReadOnlyList<OperationStep> Steps();
}

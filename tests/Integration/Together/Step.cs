namespace PgCluster.Tests.Integration.Together;

/// <summary>An operation or a fault. It begins on a healthy cluster, and returns when the agents can restore that state.</summary>
internal sealed record Step(string Name, Func<Scene, Task> RunAsync)
{
    /// <summary>False if no client may get an error.</summary>
    public bool InterruptsClients { get; init; }

    /// <summary>False if the same node must still be the primary.</summary>
    public bool MovesPrimary { get; init; }

    /// <summary>True if the product refuses the step while a backup is running.</summary>
    public bool ExcludesBackup { get; init; }
}

/// <summary>The input of a step.</summary>
/// <param name="Standby">A random standby.</param>
/// <param name="Node">A random node.</param>
/// <param name="Number">The step's position in the sequence.</param>
internal sealed record Scene(TogetherLab Lab, CommitLedger Ledger, string Primary, string Standby, string Node, int Number);

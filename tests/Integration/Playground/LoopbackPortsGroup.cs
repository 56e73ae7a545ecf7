namespace PgCluster.Tests.Integration.Playground;

/// <summary>
/// Alone: a process that another test starts has a copy of every socket until its program runs, and so holds a port that was closed here.
/// </summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public static class LoopbackPortsGroup
{
    public const string Name = "loopback ports";
}

namespace PgCluster.Agent.Commands;

/// <summary>The user@host of this process, as recorded in the history and in locks.</summary>
internal static class Caller
{
    public static string Name => $"{Environment.UserName}@{Environment.MachineName}";
}

namespace PgCluster.Cmdlets;

/// <summary>The caller's user@host, as recorded in the history, locks and leases.</summary>
internal static class Caller
{
    public static string Name => $"{Environment.UserName}@{Environment.MachineName}";
}

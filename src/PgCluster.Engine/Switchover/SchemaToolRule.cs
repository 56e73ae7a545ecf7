namespace PgCluster.Engine.Switchover;

/// <summary>Which pg_dump and pg_restore fit two servers, by major versions. Pure.</summary>
public static class SchemaToolRule
{
    // From this version on pg_restore begins with SET transaction_timeout, which older servers refuse.
    private const int TransactionTimeout = 17;

    /// <summary>The best of those installed: one that works, not newer than the target, and nearest to it. Null when none is installed.</summary>
    public static int? Choose(IEnumerable<int> installed, int source, int target) => installed
        .OrderBy(tool => (Check(tool, source, target).Status == CheckStatus.Failed, tool > target, Math.Abs(tool - target))).Select(tool => (int?)tool).FirstOrDefault();

    /// <summary>Whether it works.</summary>
    public static PreflightCheck Check(int? tool, int source, int target)
    {
        var against = tool is null ? "pg_dump is not installed here"
            : tool < source ? $"pg_dump {tool} cannot read PostgreSQL {source}"
            : tool >= TransactionTimeout && target < TransactionTimeout ? $"pg_restore {tool} cannot write to PostgreSQL {target}"
            : null;
        var remedy = source >= TransactionTimeout && target < TransactionTimeout
            ? "no version fits both servers: bring the schema over yourself, and leave CopySchema out"
            : $"install the client programs of PostgreSQL {Math.Max(source, target)}, or put them on PATH";
        return against is null ? new("SchemaTool", CheckStatus.Passed, $"pg_dump {tool}") : new("SchemaTool", CheckStatus.Failed, against, remedy, Reason.MissingProgram);
    }
}

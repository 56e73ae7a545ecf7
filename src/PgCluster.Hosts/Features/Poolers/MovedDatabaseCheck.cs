namespace PgCluster.Hosts;

/// <summary>
/// Refuses a change of postgres.database after a database move. That option names the poolers' only entry that follows the move. Under
/// another name, the applications would reach the old database through the entry *, and read its outdated rows.
/// </summary>
internal static class MovedDatabaseCheck
{
    /// <param name="present">The value on each host that has a pooler.</param>
    /// <returns>Null if the value may be applied.</returns>
    public static PreflightCheck? Judge(Redirect? redirect, string wanted, IEnumerable<string> present)
    {
        if (redirect?.InForce is not { } move)
        {
            return null;
        }

        // This undoes an earlier change. The source of a second move is not the name that the applications use.
        var isOriginalName = move.Before is null && wanted == move.SourceDatabase;
        if (isOriginalName || present.FirstOrDefault(name => name != wanted) is not { } entry)
        {
            return null;
        }

        return new("MovedDatabase", CheckStatus.Failed,
            $"a database move has repointed the poolers' database {entry} to {move.Database}, and its clients would lose that route",
            $"set postgres.database back to {entry}", Reason.InvalidConfiguration);
    }

    /// <summary>Without etcd, a move is unknown, so every change is refused.</summary>
    public static PreflightCheck? JudgeWithoutStore(string wanted, IEnumerable<string> present)
    {
        if (present.FirstOrDefault(name => name != wanted) is not { } entry)
        {
            return null;
        }

        return new("MovedDatabase", CheckStatus.Failed,
            $"the poolers serve the database {entry}, and etcd cannot tell whether a database move has repointed it",
            $"set postgres.database back to {entry}, and change it when etcd works again", Reason.InvalidConfiguration);
    }
}

using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>The checks of the data itself: of the current data for the plan, and of the restored data before the replacement.</summary>
internal static class RestoreFindings
{
    private const int MaxListed = 10;

    public static IEnumerable<PreflightCheck> OfCurrent(DataSurvey data) =>
    [
        .. OfSharedState(data),
        .. data.LoginErrors.Count == 0 ? [] : (PreflightCheck[])[Unknown(Listed(data.LoginErrors))],
    ];

    public static PreflightCheck Unknown(string cause) => new(
        "RestoreSurvey", CheckStatus.Warning, $"the current data was not searched for subscriptions and database moves: {cause}",
        "read the warnings about the restored data, which follow the recovery");

    /// <param name="current">Null when the node's own server could not be surveyed.</param>
    public static IEnumerable<PreflightCheck> OfRestored(DataSurvey data, DataSurvey? current) =>
    [
        data.LoginErrors.Count == 0
            ? new("RestoredDatabases", CheckStatus.Passed, "every database accepts a login")
            : new("RestoredDatabases", CheckStatus.Failed, Listed(data.LoginErrors),
                "choose a target before the statement that dropped the database began, or pass -Force to do without that database",
                Reason.RestoreFailed),
        .. OfSharedState(data),
        .. data.PreparedTransactions.Count == 0 ? [] : (PreflightCheck[])
        [
            new("RestorePrepared", CheckStatus.Warning, $"these transactions are prepared again: {Listed(data.PreparedTransactions)}",
                "commit them or roll them back, because they hold locks") { Objects = data.PreparedTransactions },
        ],
        Logins(data, current),
    ];

    private static PreflightCheck Logins(DataSurvey data, DataSurvey? current)
    {
        const string Name = "RestoreLogins", Remedy = "repeat the changes of roles and passwords since the target";
        var changed = current?.Logins.Except(data.Logins).Concat(data.Logins.Except(current.Logins))
            .Select(login => login.Role).Distinct().ToList();
        return changed switch
        {
            null => new(Name, CheckStatus.Warning, "roles and passwords return to the target time, and could not be compared", Remedy),
            [] => new(Name, CheckStatus.Passed, "the logins and passwords are the current ones"),
            _ => new(Name, CheckStatus.Warning, $"these logins or their passwords differ from the current ones: {Listed(changed)}", Remedy)
            {
                Objects = changed,
            },
        };
    }

    private static IEnumerable<PreflightCheck> OfSharedState(DataSurvey data) => new PreflightCheck[]
    {
        new("RestoreSubscriptions", CheckStatus.Warning,
            $"these subscriptions are restored disabled, because their publishers would skip rows: {Listed(data.Subscriptions)}",
            "empty their tables and create them again with copy_data, or enable them if nothing was published after the target")
        {
            Objects = data.Subscriptions,
        },
        new("RestoreMoves", CheckStatus.Warning,
            $"these databases take part in a database move whose other side is not restored: {Listed(data.Moves)}",
            "do not continue that move; decide which side the application uses, and start a new move") { Objects = data.Moves },
        new("UnloggedTables", CheckStatus.Warning, $"these unlogged tables are restored empty: {Listed(data.Unlogged)}",
            "save their rows before the cluster is replaced") { Objects = data.Unlogged },
    }.Where(check => check.Objects.Count > 0);

    private static string Listed(IReadOnlyList<string> names) =>
        string.Join(", ", names.Take(MaxListed)) + (names.Count > MaxListed ? $" and {names.Count - MaxListed} more" : "");
}

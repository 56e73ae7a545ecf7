namespace PgCluster.Engine.Features.Backups;

/// <summary>The objects of a server that need attention after a restore. It never leaves the agent.</summary>
/// <param name="LoginErrors">One for each database that rejects a login.</param>
/// <param name="Moves">The databases that take part in a database move.</param>
/// <param name="Subscriptions">The enabled ones.</param>
/// <param name="Logins">Each role that can log in except the agents' own, with a digest of its password and limits.</param>
internal sealed record DataSurvey(
    IReadOnlyList<string> LoginErrors, IReadOnlyList<string> Unlogged, IReadOnlyList<string> Moves, IReadOnlyList<string> Subscriptions,
    IReadOnlyList<string> PreparedTransactions, IReadOnlyList<(string Role, string Digest)> Logins);

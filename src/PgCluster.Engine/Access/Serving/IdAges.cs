namespace PgCluster.Engine.Access;

/// <summary>How much of its transaction and multixact IDs a server has used up.</summary>
/// <param name="Horizon">The oldest slot, transaction or snapshot, beyond which VACUUM freezes nothing; null for none.</param>
internal sealed record IdAges(IdAge Transactions, IdAge Multixacts, IdHolder? Horizon);

/// <param name="Database">The database with the oldest unfrozen ID.</param>
/// <param name="FreezeAge">The age at which autovacuum begins to freeze.</param>
internal sealed record IdAge(string Database, long Age, long FreezeAge);

/// <param name="Name">Such as "replication slot feed".</param>
internal sealed record IdHolder(string Name, long Age);

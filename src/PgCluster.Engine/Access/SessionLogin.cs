namespace PgCluster.Engine.Access;

/// <summary>The facts about a connection that pg_hba.conf matches.</summary>
/// <param name="Address">The client's IP address; null for a Unix socket.</param>
/// <param name="Database">Null for physical replication.</param>
internal sealed record SessionLogin(string? Address, string? Database, string User, bool UsesTls)
{
    /// <summary>The roles of which the user is a member.</summary>
    public IReadOnlyList<string> Roles { get; init; } = [];

    public bool UsesGss { get; init; }

    public int Sessions { get; init; }
}

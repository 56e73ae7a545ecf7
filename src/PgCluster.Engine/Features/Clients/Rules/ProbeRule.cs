using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Clients;

/// <summary>Tells a pooler that fails its clients from a probe that has lost its own login.</summary>
internal static class ProbeRule
{
    private const string RoleRemedy = "run Update-PgCluster; Get-Help about_PgGuide_existing shows how to create the role manually";
    private const string InsufficientPrivilege = "42501";

    public static ProbeResult WithoutPassword { get; } =
        new(ProbeOutcome.Unavailable, $"postgres.password_file has no line for role {ProbeRole.Name}") { Remedy = RoleRemedy };

    /// <summary>
    /// Whether a load balancer should send clients to a pooler. One that is paused or full keeps them, because a load balancer may close
    /// the sessions of a pooler that it removes. So does one whose probe has failed only for as long as a failover can take.
    /// </summary>
    /// <param name="consoleResponds">It decides if no probe is possible, as without the probe's role.</param>
    public static bool TakesClients(ProbeStatus status, bool consoleResponds) => status.Result.Outcome switch
    {
        ProbeOutcome.Queried or ProbeOutcome.Committed or ProbeOutcome.Full => true,
        ProbeOutcome.Unavailable or ProbeOutcome.Skipped => consoleResponds && status.Route is not null,
        ProbeOutcome.Refused or ProbeOutcome.Failed => status.FailingSince is null,
        _ => false,
    };

    /// <summary>Classifies a failed probe.</summary>
    /// <param name="direct">The same login at the server, past the pooler.</param>
    /// <param name="knowsRole">True if the pooler follows the primary's roles, or has admitted the probe before.</param>
    public static ProbeResult Explain(ProbeResult failure, ProbeResult direct, bool knowsRole)
    {
        if (failure.SqlState == InsufficientPrivilege && failure.Outcome == ProbeOutcome.Failed)
        {
            return new(ProbeOutcome.Unavailable, failure.Detail) { Remedy = $"grant that privilege to {ProbeRole.Name}" };
        }

        if (direct.Outcome == ProbeOutcome.Refused && ConcernsOnlyTheProbe(direct))
        {
            return new(ProbeOutcome.Unavailable, $"the server refuses role {ProbeRole.Name}: {direct.Detail}") { Remedy = RoleRemedy };
        }

        if (failure.Outcome == ProbeOutcome.Refused && !knowsRole)
        {
            return new(ProbeOutcome.Unavailable, $"the pooler has its own user list, and refuses role {ProbeRole.Name}: {failure.Detail}")
            {
                Remedy = "admit the role in PgBouncer's auth_file and auth_hba_file and reload it, or let the pooler follow the server",
            };
        }

        return failure;
    }

    /// <summary>
    /// The role, its password, or its database is missing or closed. A missing rule in pg_hba.conf is not in that group, because it may
    /// lock out the pooler's whole host.
    /// </summary>
    private static bool ConcernsOnlyTheProbe(ProbeResult refusal) => refusal.SqlState switch
    {
        // invalid_password, invalid_catalog_name, and a database that does not allow connections.
        "28P01" or "3D000" or "55000" or InsufficientPrivilege => true,
        // PostgreSQL uses this code both for a missing or disabled role and for a refusal by pg_hba.conf.
        "28000" => !refusal.Detail.Contains("pg_hba.conf", StringComparison.Ordinal),
        _ => false,
    };
}

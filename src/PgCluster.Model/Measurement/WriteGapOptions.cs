using System.Text;

namespace PgCluster;

/// <summary>The options of the test writers that measure a write gap.</summary>
public sealed record WriteGapOptions
{
    /// <summary>
    /// The libpq URI that the writers connect to, usually a pooler's: postgresql://user@host:port/database?sslmode=disable. A password in
    /// it is used but never shown. Without one, PGPASSWORD and the password file apply, as in libpq.
    /// </summary>
    public required string Uri { get; init; }

    /// <summary>The number of concurrent writers, each with its own connection; 1 to 1000.</summary>
    public int Writers { get; init; } = 16;

    /// <summary>The delay between a writer's commits, up to a minute. It counts towards the gap.</summary>
    public TimeSpan PauseBetweenCommits { get; init; }

    /// <summary>The timeout of one commit, in whole seconds from 1 to 3600.</summary>
    public TimeSpan StatementTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The timeout of one connection attempt, in whole seconds from 1 to 600.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long to wait for commits in flight when the measurement stops; more than zero, at most an hour.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>The timeout for reading the table back, including retries; more than zero, at most an hour.</summary>
    public TimeSpan VerifyTimeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The existing schema for the test table; null for the first schema in the user's search_path.</summary>
    public string? Schema { get; init; }

    /// <summary>Prints everything except the URI, which may contain a password.</summary>
    private bool PrintMembers(StringBuilder builder)
    {
        builder.Append("Writers = ").Append(Writers)
            .Append(", PauseBetweenCommits = ").Append(PauseBetweenCommits)
            .Append(", StatementTimeout = ").Append(StatementTimeout)
            .Append(", ConnectTimeout = ").Append(ConnectTimeout)
            .Append(", DrainTimeout = ").Append(DrainTimeout)
            .Append(", VerifyTimeout = ").Append(VerifyTimeout)
            .Append(", Schema = ").Append(Schema);
        return true;
    }
}

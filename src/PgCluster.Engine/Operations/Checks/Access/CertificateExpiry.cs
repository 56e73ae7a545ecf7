namespace PgCluster.Engine.Operations;

/// <summary>When a certificate expires.</summary>
/// <param name="Option">The option that names the file, or the program that presents the certificate.</param>
/// <param name="Problem">Why it cannot be used; empty when it can.</param>
internal sealed record CertificateExpiry(string Option, DateTimeOffset At, string Problem)
{
    public const string Postgres = "PostgreSQL";
    public const string PgBouncer = "PgBouncer";
    public const string Etcd = "etcd";

    /// <summary>The option of an external certificate.</summary>
    public const string External = "certificate.cert_file";

    /// <summary>The hash of a certificate that a port presents; empty if it is unknown.</summary>
    public string Thumbprint { get; init; } = "";
}

namespace PgCluster.Engine.Operations;

/// <summary>When a certificate expires.</summary>
/// <param name="Option">The option that names the file, or the program that presents the certificate.</param>
/// <param name="Problem">Why it cannot be used; empty when it can.</param>
internal sealed record CertificateExpiry(string Option, DateTimeOffset At, string Problem)
{
    public const string Postgres = "PostgreSQL";
    public const string PgBouncer = "PgBouncer";
    public const string Etcd = "etcd";
}

using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Client.Hosts;

/// <summary>The arguments of <c>New-PgCluster</c>.</summary>
/// <param name="Nodes">Each as <see cref="SshTarget"/> reads it.</param>
/// <param name="Folder">The workstation's folder for the cluster's files.</param>
internal sealed record ClusterSetupRequest(
    string Name, IReadOnlyList<string> Nodes, IReadOnlyList<string> AllowFrom, string Database, string Folder)
{
    public required IReadOnlyList<string> Packages { get; init; }

    public int? PostgresVersion { get; init; }

    public bool Adopt { get; init; }

    public string Why { get; init; } = "";

    public string Actor { get; init; } = "";

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public void Verify()
    {
        var error = Array.Find([Name, Database], name => !SshTarget.IsName(name) || name == "pgbouncer") is { } odd
                ? $"'{odd}' is not a valid cluster or database name; expected up to 63 letters, digits, '.', '-' and '_' "
                    + "(pgbouncer is reserved)"
            : AllowFrom.FirstOrDefault(network => HostPort.NetworkOf(network) is null) is { } wrong
                ? $"'{wrong}' is not an address or a network; expected, for example, 10.0.0.0/24"
            : Nodes.Count < 3
                ? $"at least 3 hosts are required for etcd to survive the loss of one, but {Nodes.Count} were given; "
                    + "add hosts, or set up the cluster manually"
            : null;
        if (error is not null)
        {
            throw new PgClusterException(Reason.InvalidArgument, error);
        }
    }
}

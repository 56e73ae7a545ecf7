using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns a connection string that lets an application survive a failover.</summary>
[Cmdlet(VerbsCommon.Get, "PgConnectionString")]
[OutputType(typeof(string))]
public sealed class GetPgConnectionStringCommand : ClusterCmdlet
{
    /// <summary>The format of the string. <c>Libpq</c> is a URI that also works with psql and psycopg.</summary>
    [Parameter(Position = 0)]
    [Choice]
    public ClientDriver Driver { get; set; }

    /// <summary>The name of the database in the poolers. The default is <c>postgres.database</c>.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Database { get; set; }

    /// <summary>The application's SQL role. By default, the string contains no user name.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? User { get; set; }

    /// <summary>
    /// The path of the CA certificate on the application's host, which the driver uses to verify the poolers. The default is
    /// <c>tls.ca_file</c> if the poolers offer TLS.
    /// </summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? CaFile { get; set; }

    /// <summary>
    /// Returns a string for reads, which uses the poolers' read-only entry for the database. That entry follows a healthy standby.
    /// </summary>
    [Parameter]
    public SwitchParameter ReadOnly { get; set; }

    /// <summary>
    /// Lists the servers instead of the poolers, for migrations, <c>LISTEN</c>, advisory locks, LDAP and Kerberos. The driver finds the
    /// primary, or with <c>-ReadOnly</c> a standby. Every failover disconnects such a session. For writes, a virtual address that
    /// follows the primary replaces the servers.
    /// </summary>
    [Parameter]
    public SwitchParameter Direct { get; set; }

    /// <summary>The poolers to list, in this order. The default is the virtual address, or else all poolers.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[]? Pooler { get; set; }

    /// <summary>The application's site, whose virtual address or poolers are listed first.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Site { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (Direct && Pooler is not null)
        {
            throw new PgClusterException(Reason.InvalidArgument, "a direct connection uses no pooler; omit -Pooler or -Direct");
        }

        pipeline.Verbose($"Reading the {(Direct ? "nodes" : "settings of the poolers")} of cluster '{Session.Cluster}'.");
        var (text, warnings) = Direct
            ? await Client.GetDirectConnectionStringAsync(Driver, Database, User, CaFile, ReadOnly, Site, cancellationToken)
            : await Client.GetConnectionStringAsync(Driver, Database, User, CaFile, ReadOnly, Pooler ?? [], Site, cancellationToken);
        foreach (var warning in warnings)
        {
            pipeline.Warning(warning);
        }

        await pipeline.WriteAsync(text);
    }
}

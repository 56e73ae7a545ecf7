using System.Management.Automation;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Returns the cluster's pg_hba.conf rules in order, or its user name maps.</summary>
[Cmdlet(VerbsCommon.Get, "PgClusterAccess")]
[OutputType(typeof(ClusterAccessRule), typeof(ClusterUserMap))]
public sealed class GetPgClusterAccessCommand : ClusterCmdlet
{
    /// <summary>Returns the lines of pg_ident.conf instead of the rules.</summary>
    [Parameter]
    public SwitchParameter UserMap { get; set; }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        if (UserMap)
        {
            foreach (var line in await Client.Settings.GetUserMapsAsync(cancellationToken))
            {
                await pipeline.WriteAsync(line);
            }

            return;
        }

        foreach (var rule in await Client.Settings.GetAccessAsync(cancellationToken))
        {
            await pipeline.WriteAsync(rule);
        }
    }
}

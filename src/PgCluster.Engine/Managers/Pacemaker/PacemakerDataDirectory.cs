using Microsoft.Extensions.Logging;

namespace PgCluster.Engine.Managers.Pacemaker;

/// <summary>A node whose configuration names no data directory has the one of Pacemaker's resource (<c>pgdata</c>).</summary>
internal static class PacemakerDataDirectory
{
    /// <summary>The node with its data directory. Pacemaker may come up after its agent: it is waited for.</summary>
    /// <exception cref="PgClusterException">
    /// The node has none, and Pacemaker cannot be asked, or does not know which resource is meant; the reason is that of the question.
    /// </exception>
    public static async Task<NodeConfig> CompleteAsync(
        NodeConfig node, IPacemaker pacemaker, PacemakerConfig options, TimeProvider time, ILogger logger,
        CancellationToken cancellationToken)
    {
        var said = false;
        while (node.DataDirectory.Length == 0)
        {
            try
            {
                var cib = await pacemaker.ReadAsync(cancellationToken);
                node = node with { DataDirectory = PacemakerRoles.Find(cib, options).DataDirectory };
            }
            catch (PgClusterException e) when (e.Reason == Reason.PacemakerUnavailable)
            {
                if (!said)
                {
                    said = true;
                    PacemakerLog.WaitsForDataDirectory(logger, node.Name, e.Message);
                }

                await Task.Delay(options.PollInterval, time, cancellationToken);
            }
            catch (PgClusterException e)
            {
                throw new PgClusterException(
                    e.Reason, $"node {node.Name} has no data_directory, and it could not be read from Pacemaker: {e.Message}",
                    e) { Target = node.Name };
            }
        }

        return node;
    }
}

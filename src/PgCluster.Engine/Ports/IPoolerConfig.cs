using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Ports;

/// <summary>The configuration file of one PgBouncer, made from a template.</summary>
internal interface IPoolerConfig
{
    /// <summary>Renders the template for this target and puts the result in the place of the file, all at once or not at all.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: the template cannot be used or the file not be written.
    /// </exception>
    Task WriteAsync(PoolerTarget target, CancellationToken cancellationToken);

    /// <summary>Why the template could not lead clients along <paramref name="redirect"/>; null when it could. Writes nothing.</summary>
    Task<string?> ObjectionAsync(Redirect redirect, CancellationToken cancellationToken);

    /// <summary>
    /// What in the template, or in a file that it includes, would keep the pooler from leading to one of these when that is the primary,
    /// with file and line; null when nothing would. Writes nothing.
    /// </summary>
    /// <param name="primaries">Whoever may be the primary.</param>
    /// <param name="running">The PgBouncer that is to read it; null when it does not answer.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    Task<string?> MistakeAsync(IReadOnlyCollection<PrimaryAddress> primaries, PoolerSetup? running, CancellationToken cancellationToken);
}

using PgCluster.Engine.Poolers;

namespace PgCluster.Engine.Ports;

/// <summary>The configuration file of one PgBouncer, rendered from a template.</summary>
internal interface IPoolerConfig
{
    /// <summary>Renders the template for this target, and replaces the file atomically.</summary>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: the template is invalid, or the file cannot be written.
    /// </exception>
    Task WriteAsync(PoolerTarget target, CancellationToken cancellationToken);

    /// <summary>Why the template cannot be rendered for <paramref name="redirect"/>; null if it can. Writes nothing.</summary>
    Task<string?> ObjectionAsync(Redirect redirect, CancellationToken cancellationToken);

    /// <summary>
    /// Finds an error in the template or its included files that would prevent pointing the pooler to one of <paramref name="primaries"/>.
    /// Returns it with file and line; null if there is none. Writes nothing.
    /// </summary>
    /// <param name="primaries">The addresses of all possible primaries.</param>
    /// <param name="running">The PgBouncer that will read the file; null if it does not respond.</param>
    Task<string?> MistakeAsync(IReadOnlyCollection<PrimaryAddress> primaries, PoolerSetup? running, CancellationToken cancellationToken);
}

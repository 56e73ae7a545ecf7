using System.Management.Automation.Runspaces;
using System.Runtime.CompilerServices;

namespace PgCluster.Cmdlets;

/// <summary>
/// The open sessions of one runspace. They are not shared, because parallel runspaces would overwrite each other's default.
/// </summary>
internal sealed class RunspaceSessions
{
    private static readonly ConditionalWeakTable<Runspace, RunspaceSessions> Table = [];

    private readonly Lock _gate = new();
    private readonly List<PgClusterSession> _open = [];
    private readonly HashSet<string> _playgrounds = new(StringComparer.Ordinal);
    private PgClusterSession? _default;

    /// <summary>The sessions of this thread's runspace. Call it on a pipeline thread.</summary>
    public static RunspaceSessions Current =>
        Runspace.DefaultRunspace is { } runspace ? Table.GetValue(runspace, static _ => new RunspaceSessions()) : new RunspaceSessions();

    /// <summary>The session cmdlets use when none is given.</summary>
    public PgClusterSession? Default
    {
        get
        {
            lock (_gate)
            {
                return _default;
            }
        }
    }

    /// <summary>The pipeline position of a Get-PgCluster that is writing its complete list; null otherwise.</summary>
    public int? ListingPosition { get; set; }

    /// <summary>Open sessions, the latest first.</summary>
    public IReadOnlyList<PgClusterSession> Open
    {
        get
        {
            lock (_gate)
            {
                // One that another runspace closed is only noticed here.
                _open.RemoveAll(static s => !s.IsOpen);
                return [.. Enumerable.Reverse(_open)];
            }
        }
    }

    /// <summary>Names of the playgrounds seen in this runspace.</summary>
    public IReadOnlyList<string> Playgrounds
    {
        get
        {
            lock (_gate)
            {
                return [.. _playgrounds];
            }
        }
    }

    /// <summary>Adds a session; it becomes the default.</summary>
    public void Add(PgClusterSession session)
    {
        lock (_gate)
        {
            _open.Add(session);
            _default = session;
        }
    }

    /// <summary>
    /// Removes a session. If it was the default, no other session replaces it, so that the cluster never changes unexpectedly.
    /// </summary>
    public void Remove(PgClusterSession session)
    {
        lock (_gate)
        {
            _open.Remove(session);
            if (ReferenceEquals(_default, session))
            {
                _default = null;
            }
        }
    }

    /// <summary>An open session of a cluster: the preferred one if it matches, else the latest. Null if there is none.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: different clusters match.</exception>
    public PgClusterSession? Find(ClusterOrigin origin, PgClusterSession? preferred = null)
    {
        var found = Open.Where(s => origin.Matches(s.Origin)).OrderBy(s => s != preferred).ToList();
        return origin.Addresses is null && found.Find(s => !s.IsSameCluster(found[0])) is { } other
            ? throw new PgClusterException(
                Reason.InvalidArgument, $"more than one connected cluster is named '{origin.Name}': {found[0].Origin} and {other.Origin}")
            {
                Target = origin.Name,
                Remedy = "use -Connection with a session from Get-PgClusterSession",
            }
            : found.FirstOrDefault();
    }

    /// <summary>Runs an action with a session as the default, and then restores the previous default.</summary>
    public T WithDefault<T>(PgClusterSession session, Func<T> action)
    {
        var previous = Default;
        var isTemporary = !Open.Contains(session);
        lock (_gate)
        {
            _default = session;
            if (isTemporary)
            {
                _open.Add(session);
            }
        }

        try
        {
            return action();
        }
        finally
        {
            lock (_gate)
            {
                _default = previous is { IsOpen: true } ? previous : null;
                if (isTemporary)
                {
                    _open.Remove(session);
                }
            }
        }
    }

    /// <summary>Notes a playground's name for completion.</summary>
    public void RememberPlayground(string name)
    {
        lock (_gate)
        {
            _playgrounds.Add(name);
        }
    }

    public void ForgetPlayground(string name)
    {
        lock (_gate)
        {
            _playgrounds.Remove(name);
        }
    }
}

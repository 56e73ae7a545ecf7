namespace PgCluster.Adapters.Etcd;

/// <summary>
/// The reports that this process writes and the keys of its last round, as it last saw them. Any of them may be out of date.
/// </summary>
internal sealed class KnownKeys
{
    private readonly Lock _sync = new();

    // Null while a write of the key is on its way, and after one whose outcome is not known.
    private readonly Dictionary<string, KeyState?> _reports = new(StringComparer.Ordinal);
    private Dictionary<string, KeyState?> _round = [];

    /// <summary>What a round has read, in place of the last round's keys.</summary>
    public void Saw(IReadOnlyDictionary<string, KeyState> states)
    {
        lock (_sync)
        {
            _round = states.ToDictionary(state => state.Key, state => (KeyState?)state.Value, StringComparer.Ordinal);
        }
    }

    /// <summary>
    /// The guards for one write; null unless all are known. They are not known again before <see cref="Wrote"/> or <see cref="Saw"/>.
    /// </summary>
    public KeySnapshot? Take(IReadOnlyList<string> keys)
    {
        lock (_sync)
        {
            var states = new Dictionary<string, KeyState>(StringComparer.Ordinal);
            foreach (var key in keys)
            {
                if ((_reports.GetValueOrDefault(key) ?? _round.GetValueOrDefault(key)) is { } state)
                {
                    states[key] = state;
                }

                Update(key, null);
            }

            return states.Count == keys.Count ? new KeySnapshot(0, states) : null;
        }
    }

    /// <summary>What a write has left.</summary>
    /// <param name="isReport">True when it is written again and again, so that it is worth knowing though no round reads it.</param>
    public void Wrote(KeySnapshot after, bool isReport)
    {
        lock (_sync)
        {
            foreach (var (key, state) in after.States)
            {
                if (isReport)
                {
                    _reports[key] = state;
                }

                Update(key, state);
            }
        }
    }

    private void Update(string key, KeyState? state)
    {
        foreach (var known in new[] { _reports, _round }.Where(known => known.ContainsKey(key)))
        {
            known[key] = state;
        }
    }
}

namespace PgCluster.Engine.Health;

/// <summary>Warns, once per cause, that this host cannot query the servers, and so could miss a split brain.</summary>
/// <param name="nodes">How many servers there are.</param>
internal sealed class DirectSqlNotice(int nodes)
{
    /// <summary>The number of consecutive refused or unanswered probes before a warning.</summary>
    public const int Patience = 3;

    private readonly Dictionary<string, (ServerAnswer Answer, int Looks)> _inRow = new(StringComparer.Ordinal);
    private readonly HashSet<string> _answered = new(StringComparer.Ordinal);
    private bool _saidSilent;
    private bool _saidRefused;

    /// <summary>Processes a probe, and returns a warning or null.</summary>
    public string? Take(ServerProbeResult look)
    {
        if (look.Answer is ServerAnswer.Standby or ServerAnswer.Writes)
        {
            _answered.Add(look.Node);
        }

        var before = _inRow.GetValueOrDefault(look.Node);
        var looks = before.Answer == look.Answer ? before.Looks + 1 : 1;
        _inRow[look.Node] = (look.Answer, looks);

        // A server that responded before accepts this login, so it is only stopping or starting now.
        if (look.Answer == ServerAnswer.Refused && looks >= Patience && !_answered.Contains(look.Node) && !_saidRefused)
        {
            _saidRefused = true;
            return $"cannot detect a split brain that involves {look.Node}, because its PostgreSQL refuses the login; "
                + $"still watching the primary in etcd: {look.Detail}";
        }

        if (_answered.Count > 0 || _saidSilent || _inRow.Count < nodes
            || _inRow.Values.Any(n => n.Answer != ServerAnswer.Silent || n.Looks < Patience))
        {
            return null;
        }

        _saidSilent = true;
        return "cannot detect a split brain, because no PostgreSQL server is reachable from this host; "
            + $"still watching the primary in etcd: {look.Node}: {look.Detail}";
    }
}

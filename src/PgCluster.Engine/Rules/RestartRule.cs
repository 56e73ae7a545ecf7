using System.Globalization;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// In which order nodes are restarted. Standbys one after the other, those that no commit waits for first; the primary last, so that it is
/// done when everything else has shown that it comes back. The other way round where a setting goes down that a standby must have at least
/// as large as its primary (max_connections and the like): a standby that has less stops replaying.
/// </summary>
internal static class RestartRule
{
    /// <summary>Orders the chosen nodes.</summary>
    /// <param name="nodes">Every node that answers: those that are not restarted have to cope too.</param>
    /// <param name="chosen">Those that are restarted.</param>
    public static RestartSequence Decide(IReadOnlyList<RestartNode> nodes, IReadOnlyCollection<string> chosen)
    {
        RestartNode[] standbys =
        [
            .. nodes.Where(n => chosen.Contains(n.Name) && !n.IsPrimary).OrderBy(n => n.IsSynchronous)
                .ThenBy(n => n.Name, StringComparer.Ordinal),
        ];
        var primary = nodes.FirstOrDefault(n => n.IsPrimary);
        RestartNode[] last = primary is not null && chosen.Contains(primary.Name) ? [primary] : [];
        RestartNode[] natural = [.. standbys, .. last];
        var shortage = FirstShortage(nodes, primary, natural);
        if (shortage is null)
        {
            return Explain(natural, null);
        }

        RestartNode[] reversed = [.. last, .. standbys];
        return last.Length > 0 && FirstShortage(nodes, primary, reversed) is null
            ? Explain(reversed, $"{shortage.Value.Setting} goes down, and a standby must not have less than its primary")
            : new RestartSequence([.. natural.Select(n => (n.Name, ""))], shortage.Value.Text);
    }

    /// <summary>The first standby that would have less of a setting than the primary, on the way or in the end, and has not now.</summary>
    private static (string Setting, string Text)? FirstShortage(
        IReadOnlyList<RestartNode> nodes, RestartNode? primary, IReadOnlyList<RestartNode> order)
    {
        if (primary is null)
        {
            return null;
        }

        var restarted = new HashSet<string>(StringComparer.Ordinal);
        foreach (var node in order)
        {
            restarted.Add(node.Name);
            foreach (var standby in nodes.Where(n => !n.IsPrimary))
            {
                var now = StandbyLimits.Compare(standby.Limits, primary.Limits);
                var then = StandbyLimits.Compare(
                    standby.LimitsWhen(restarted.Contains(standby.Name)), primary.LimitsWhen(restarted.Contains(primary.Name)));
                if (then.Where(s => now.All(n => n.Setting != s.Setting)).Select(s => (StandbyShortage?)s).FirstOrDefault() is { } shortage)
                {
                    return (shortage.Setting, string.Create(
                        CultureInfo.InvariantCulture,
                        $"{standby.Name} would have {shortage.Setting} = {shortage.Has} while {primary.Name}, the primary, "
                            + $"has {shortage.Needs}: it stops replaying then. Let both have it, and restart both; "
                            + $"one that goes up and one that goes down at the same time take two rounds"));
                }
            }
        }

        return null;
    }

    private static RestartSequence Explain(IReadOnlyList<RestartNode> order, string? whyPrimaryFirst) => new(
        [.. order.Select(n => (n.Name, string.Join("; ", [Place(n, whyPrimaryFirst), .. n.Pending.Select(Describe)])))], null);

    private static string Place(RestartNode node, string? whyPrimaryFirst) => (node.IsPrimary, whyPrimaryFirst) switch
    {
        (true, null) => "the primary, in place, after the standbys",
        (true, _) => $"the primary, in place, first: {whyPrimaryFirst}",
        (false, null) =>
            node.IsSynchronous ? "a synchronous standby, after those that no commit waits for" : "a standby that no commit waits for",
        _ => "a standby, after the primary",
    };

    /// <summary>A setting that waits for a restart, in words.</summary>
    internal static string Describe(State.PendingSetting setting) => $"{setting.Name}: {setting.Value} -> {setting.NewValue ?? "unknown"}";
}

/// <summary>A node, as far as the order of restarts depends on it.</summary>
/// <param name="IsPrimary">True for the primary.</param>
/// <param name="IsSynchronous">True for a standby that commits wait for.</param>
/// <param name="Limits">Its <see cref="PostgresStatus.HotStandbyLimits"/>.</param>
/// <param name="Pending">Its settings that wait for a restart.</param>
internal sealed record RestartNode(
    string Name, bool IsPrimary, bool IsSynchronous, IReadOnlyDictionary<string, long> Limits, IReadOnlyList<PendingSetting> Pending)
{
    /// <summary>Its limits as they are, or as they will be after a restart; without those whose value is not known.</summary>
    public IReadOnlyDictionary<string, long> LimitsWhen(bool restarted) => !restarted ? Limits : Limits
        .Select(limit => (limit.Key,
            Value: Pending.FirstOrDefault(p => p.Name == limit.Key) is not { } pending ? limit.Value
                : long.TryParse(pending.NewValue, out var coming) ? coming
                : (long?)null))
        .Where(limit => limit.Value is not null)
        .ToDictionary(limit => limit.Key, limit => limit.Value!.Value, StringComparer.Ordinal);
}

/// <summary>Which nodes are restarted, in order.</summary>
/// <param name="Nodes">Each with why it comes at its place.</param>
/// <param name="Obstacle">Why no order is sound, in words; null when this one is.</param>
internal sealed record RestartSequence(IReadOnlyList<(string Node, string Why)> Nodes, string? Obstacle);

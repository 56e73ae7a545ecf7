namespace PgCluster.Engine.Switchover;

/// <summary>Brings together who answered the last reset and who is connected.</summary>
internal static class StatusAggregator
{
    /// <summary>One row for each participant and each application without the mark, by id; their connections by name.</summary>
    /// <param name="view">What the log says.</param>
    /// <param name="connections">What both servers show.</param>
    /// <param name="currentDbId">The id inside the current database.</param>
    /// <param name="nextDbId">The id inside the next database.</param>
    /// <param name="now">The time, for uptimes.</param>
    /// <param name="product">The product that participants' names begin with.</param>
    public static IReadOnlyList<SwitchoverNodeStatus> Aggregate(
        SwitchoverView view, IEnumerable<ObservedConnection> connections, Guid currentDbId, Guid nextDbId, DateTimeOffset now,
        string product = ConnectionTag.DefaultProduct)
    {
        var byNode = connections.Select(connection => Identify(connection, product))
            .GroupBy(pair => pair.Node, pair => pair.Connection, StringComparer.Ordinal)
            .ToDictionary(
                group => group.Key,
                group =>
                    group.OrderBy(connection => connection.Name, StringComparer.Ordinal).ThenBy(connection => connection.IsNext).ToList(),
                StringComparer.Ordinal);
        var registered = view.Nodes.ToDictionary(pair => pair.Key.ToString(), pair => pair.Value, StringComparer.Ordinal);
        return
        [
            .. byNode.Keys.Union(registered.Keys, StringComparer.Ordinal).Order(StringComparer.Ordinal).Select(id =>
            {
                IReadOnlyList<SwitchoverConnectionCount> own = byNode.TryGetValue(id, out var found) ? found : [];
                return registered.TryGetValue(id, out var node)
                    ? new SwitchoverNodeStatus
                    {
                        Id = id,
                        CanExec = node.CanExec,
                        IsLeader = view.Leader?.ToString() == id,
                        UptimeSeconds = Math.Max(0, (now - node.StartedAt).TotalSeconds),
                        ConfigError = NodeValidation.Check(node, currentDbId, nextDbId, own),
                        Connections = own,
                    }
                    : new SwitchoverNodeStatus { Id = id, Connections = own };
            }),
        ];
    }

    /// <summary>The node a connection belongs to: a participant's id, or unknown-NAME.</summary>
    public static (string Node, SwitchoverConnectionCount Connection) Identify(
        ObservedConnection connection, string product = ConnectionTag.DefaultProduct)
    {
        var count =
            new SwitchoverConnectionCount { Name = connection.ApplicationName, IsNext = connection.IsNext, Count = connection.Count };
        return ConnectionTag.TryParse(connection.ApplicationName, product, out _) is { } tag
            ? (tag.Id.ToString(), count with { Version = tag.Version, Type = tag.Type.ToString() })
            : ($"unknown-{connection.ApplicationName}", count);
    }
}

/// <summary>Connections that a server shows.</summary>
/// <param name="ApplicationName">Their application_name.</param>
/// <param name="IsNext">True when they are to the next database.</param>
/// <param name="Count">How many there are.</param>
internal sealed record ObservedConnection(string ApplicationName, bool IsNext, int Count);

/// <summary>
/// What is wrong with a participant. Databases are told apart by the id inside them, so that two URLs to the same one are the same one.
/// </summary>
internal static class NodeValidation
{
    /// <summary>The first thing that is wrong; null when nothing is.</summary>
    /// <param name="node">What it said of itself.</param>
    /// <param name="currentDbId">The id inside the current database.</param>
    /// <param name="nextDbId">The id inside the next database.</param>
    /// <param name="connections">Its connections to both.</param>
    public static string? Check(
        SwitchoverNodeData node, Guid currentDbId, Guid nextDbId, IReadOnlyCollection<SwitchoverConnectionCount> connections) =>
        CheckIds(node, currentDbId, nextDbId) ?? CheckConnections(connections);

    /// <summary>Judges the databases it is connected to.</summary>
    public static string? CheckIds(SwitchoverNodeData node, Guid currentDbId, Guid nextDbId) =>
        node.NextDbId != nextDbId ? "the participant's next database is not the target of this move"
        : node.CurrentDbId != currentDbId ? "the participant's current database is not the source of this move"
        : null;

    /// <summary>Judges its connections.</summary>
    public static string? CheckConnections(IReadOnlyCollection<SwitchoverConnectionCount> connections)
    {
        if (connections.Count == 0)
        {
            return "the participant is not connected to either database";
        }

        var versions = connections.Select(connection => connection.Version).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)
            .ToList();
        if (versions.Count > 1)
        {
            return $"the participant's connections report different versions: {versions[0]} and {versions[1]}";
        }

        foreach (var connection in connections)
        {
            if (connection.Type is not [var type])
            {
                return $"a connection has an unknown type: {connection.Type}";
            }

            if (type is < 'A' or > 'D' || ConnectionTag.IsNext(type) != connection.IsNext)
            {
                return $"a connection of this participant has an unexpected type: {type}";
            }
        }

        return null;
    }
}

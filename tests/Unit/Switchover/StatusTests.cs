using System.Collections.Immutable;
using PgCluster.Engine.Switchover;
using PgCluster.Switchover;
using static PgCluster.Tests.Unit.Switchover.Messages;

namespace PgCluster.Tests.Unit.Switchover;

public sealed class StatusTests
{
    private const string WrongCurrent = "the participant's current database is not the source of this move";
    private const string WrongNext = "the participant's next database is not the target of this move";

    private static readonly Guid Current = Id(101);
    private static readonly Guid Next = Id(102);
    private static readonly DateTimeOffset Now = new(2030, 1, 1, 12, 0, 0, TimeSpan.Zero);

    public static TheoryData<Guid, Guid, string?> Ids => new()
    {
        { Current, Next, null },
        { Id(1), Next, WrongCurrent },
        { Current, Id(1), WrongNext },
        { Next, Current, WrongNext },
        { Guid.Empty, Next, WrongCurrent },
        { Current, Guid.Empty, WrongNext },
        { Guid.Empty, Guid.Empty, WrongNext },
    };

    [Theory]
    [MemberData(nameof(Ids))]
    public void A_participant_must_report_the_expected_ids_of_both_databases(Guid current, Guid next, string? expected) =>
        Assert.Equal(expected, NodeValidation.CheckIds(Data(current, next), Current, Next));

    [Fact]
    public void An_application_name_is_mapped_to_its_participant()
    {
        var (node, connection) = StatusAggregator.Identify(new("foobar", IsNext: true, 3));
        Assert.Equal("unknown-foobar", node);
        Assert.Equal(new SwitchoverConnectionCount { Name = "foobar", IsNext = true, Count = 3 }, connection);

        var name = Name(1, 'B');
        (node, connection) = StatusAggregator.Identify(new(name, IsNext: false, 2));
        Assert.Equal(Messages.Node(1).ToString(), node);
        Assert.Equal(new SwitchoverConnectionCount { Name = name, Version = "1.0.0", Type = "B", IsNext = false, Count = 2 }, connection);
    }

    [Theory]
    [InlineData("", "the participant is not connected to either database")]
    [InlineData("1.0.0:", "a connection has an unknown type: ")]
    [InlineData("1.0.0:AB", "a connection has an unknown type: AB")]
    [InlineData("1.0.0:B:next", "a connection of this participant has an unexpected type: B")]
    [InlineData("1.0.0:D", "a connection of this participant has an unexpected type: D")]
    [InlineData("1.0.0:X", "a connection of this participant has an unexpected type: X")]
    [InlineData("1.0.0:D:next", null)]
    [InlineData("1.0.0:A,1.0.1:B", "the participant's connections report different versions: 1.0.0 and 1.0.1")]
    [InlineData("1.0.0:A,1.0.0:B,1.0.0:C:next", null)]
    public void The_connections_of_a_participant_must_match_their_database_and_version(string connections, string? expected)
    {
        var list = connections.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(text => text.Split(':')).Select(parts =>
            new SwitchoverConnectionCount { Name = "x", Version = parts[0], Type = parts[1], IsNext = parts.Length > 2, Count = 1 })
            .ToList();

        Assert.Equal(expected, NodeValidation.CheckConnections(list));
    }

    [Fact]
    public void The_status_lists_participants_and_unknown_connections()
    {
        var view = SwitchoverView.Initial with
        {
            Leader = Messages.Node(2),
            Nodes = ImmutableSortedDictionary<Guid, SwitchoverNodeData>.Empty
                .Add(Messages.Node(1), Data(Current, Next) with { StartedAt = Now.AddMinutes(-1), CanExec = false })
                .Add(Messages.Node(2), Data(Current, Next) with { StartedAt = Now.AddMinutes(-2) })
                .Add(Messages.Node(3), Data(Current, Next) with { StartedAt = Now.AddMinutes(-3), CanExec = false }),
        };
        ObservedConnection[] connections =
        [
            new(Name(2, 'D'), true, 1), new("psql", false, 2), new(Name(1, 'B'), false, 4), new(Name(1, 'A'), false, 1),
            new(Name(2, 'A'), false, 1),
        ];

        var nodes = StatusAggregator.Aggregate(view, connections, Current, Next, Now);

        Assert.Equal([Messages.Node(1).ToString(), Messages.Node(2).ToString(), Messages.Node(3).ToString(), "unknown-psql"],
            nodes.Select(node => node.Id));
        Assert.Equal([60.0, 120.0, 180.0, null], nodes.Select(node => node.UptimeSeconds));
        Assert.Equal([false, true, false, false], nodes.Select(node => node.IsLeader));
        Assert.Equal([false, true, false, false], nodes.Select(node => node.CanExec));
        Assert.Equal([null, null, "the participant is not connected to either database", null], nodes.Select(node => node.ConfigError));
        Assert.Equal([Name(1, 'A'), Name(1, 'B')], nodes[0].Connections.Select(connection => connection.Name));
        Assert.Equal([1, 4], nodes[0].Connections.Select(connection => connection.Count));
        Assert.Equal([false, true], nodes[1].Connections.Select(connection => connection.IsNext));
        Assert.Empty(nodes[2].Connections);
        Assert.Equal([2], nodes[3].Connections.Select(connection => connection.Count));
    }

    private static string Name(int node, char type) =>
        new ConnectionTag { Version = "1.0.0", Type = type, Id = Messages.Node(node) }.Format();

    private static SwitchoverNodeData Data(Guid current, Guid next) =>
        new() { CanExec = true, CurrentDbId = current, NextDbId = next, StartedAt = Now };
}

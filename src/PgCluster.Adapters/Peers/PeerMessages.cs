using PgCluster.Engine.Replication;
using Wire = PgCluster.Protos.V1;

namespace PgCluster.Adapters.Peers;

/// <summary>Converts between records and protobuf messages.</summary>
internal static class PeerMessages
{
    public static Wire.VouchRequest ToWire(PromiseRequest request) => new()
    {
        Leader = request.Leader,
        Term = request.Term,
        StoreIsFull = request.StoreIsFull,
        LengthMs = (long)Math.Ceiling(request.Length?.TotalMilliseconds ?? 0),
        Timeline = request.Position?.Timeline ?? 0,
        Lsn = request.Position?.Lsn.Value ?? 0,
        HasFailed = request.HasFailed,
    };

    public static PromiseRequest FromWire(Wire.VouchRequest request) => new(request.Leader, request.Term, request.StoreIsFull)
    {
        Length = request.LengthMs > 0 ? TimeSpan.FromMilliseconds(request.LengthMs) : null,
        Position = request.Timeline > 0 ? new(request.Timeline, new(request.Lsn)) : null,
        HasFailed = request.HasFailed,
    };

    public static Wire.PromoteResponse ToWire(Promotion promotion)
    {
        return new Wire.PromoteResponse
        {
            Timeline = promotion.Timeline,
            Address = promotion.Address,
            Revision = promotion.Revision,
            PromotedMs = promotion.PromotedMs,
            PublishedMs = promotion.PublishedMs,
        };
    }

    public static Promotion FromWire(Wire.PromoteResponse promotion) =>
        new Promotion(promotion.Timeline, promotion.Address, promotion.Revision, promotion.PromotedMs, promotion.PublishedMs);

    public static Wire.Operation ToWire(OperationToken token) =>
        new() { Id = token.Id, LockKey = token.LockKey, LockRevision = token.LockRevision };

    /// <exception cref="PgClusterException"><see cref="Reason.LockLost"/>: the operation is missing.</exception>
    public static OperationToken FromWire(Wire.Operation? operation) => operation is { Id.Length: > 0, LockKey.Length: > 0 }
        ? new OperationToken(operation.Id, operation.LockKey, operation.LockRevision)
        : throw new PgClusterException(Reason.LockLost, "the request carries no operation id or no cluster lock");

    public static Wire.PauseLease ToWire(PauseLease lease) => new()
    {
        Id = lease.Id,
        Pooler = lease.Pooler,
        Holder = lease.Holder,
        CreatedUnixMs = lease.CreatedAt.ToUnixTimeMilliseconds(),
        ExpiresUnixMs = lease.ExpiresAt.ToUnixTimeMilliseconds(),
    };

    public static PauseLease FromWire(Wire.PauseLease lease) => new()
    {
        Id = lease.Id,
        Pooler = lease.Pooler,
        Holder = lease.Holder,
        CreatedAt = DateTimeOffset.FromUnixTimeMilliseconds(lease.CreatedUnixMs),
        ExpiresAt = DateTimeOffset.FromUnixTimeMilliseconds(lease.ExpiresUnixMs),
    };

    public static Wire.OpenTransaction ToWire(PauseBlocker blocker) => new()
    {
        Pid = blocker.Pid,
        User = blocker.User,
        Database = blocker.Database,
        Application = blocker.Application,
        State = blocker.State,
        AgeSeconds = blocker.AgeSeconds,
    };

    public static PauseBlocker FromWire(string node, Wire.OpenTransaction transaction) => new()
    {
        Node = node,
        Pid = transaction.Pid,
        User = transaction.User,
        Database = transaction.Database,
        Application = transaction.Application,
        State = transaction.State,
        AgeSeconds = transaction.AgeSeconds,
    };

    public static Wire.NodeAddress ToWire(UpstreamAddress address) =>
        new() { Name = address.Name, Host = address.Host, Port = address.Port };

    public static UpstreamAddress FromWire(Wire.NodeAddress address) => new(address.Name, address.Host, address.Port);

    public static Wire.ClientSession ToWire(ClientSession session) => new()
    {
        Pid = session.Pid,
        User = session.User,
        Database = session.Database,
        Application = session.Application,
        State = session.State,
        AgeSeconds = session.AgeSeconds,
    };

    public static ClientSession FromWire(string node, Wire.ClientSession session) => new()
    {
        Node = node,
        Pid = session.Pid,
        User = session.User,
        Database = session.Database,
        Application = session.Application,
        State = session.State,
        AgeSeconds = session.AgeSeconds,
    };

    public static Wire.InspectRejoinResponse ToWire(RejoinInspection found)
    {
        var answer = new Wire.InspectRejoinResponse { SituationJson = found.Situation.ToJson() };
        if (found.CopyBytes is { } bytes)
        {
            answer.CopyBytes = bytes;
        }

        return answer;
    }

    /// <exception cref="PgClusterException"><see cref="Reason.AgentUnreachable"/>: this version cannot parse the response.</exception>
    public static RejoinInspection FromWire(string node, Wire.InspectRejoinResponse answer) => new(
        RejoinSituation.FromJson(answer.SituationJson)
            ?? throw PeerFailures.Unreadable(Reason.AgentUnreachable, "agent", node),
        answer.HasCopyBytes ? answer.CopyBytes : null);

    public static Wire.RejoinRequest ToWire(OperationToken operation, UpstreamAddress upstream, RejoinOrder order)
    {
        var request = new Wire.RejoinRequest
        {
            Operation = ToWire(operation),
            UpstreamName = upstream.Name,
            UpstreamHost = upstream.Host,
            UpstreamPort = upstream.Port,
            Method = order.Request.ToString(),
            Planned = order.Planned.ToString(),
            KeepCopy = order.KeepCopy,
        };
        if (order.DiscardedBytes is { } bytes)
        {
            request.DiscardedBytes = bytes;
        }

        return request;
    }

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: a method that this version does not know.</exception>
    public static RejoinOrder FromWire(Wire.RejoinRequest request) => new(
        Known<RepairMethod>(request.Method), Known<RejoinMethod>(request.Planned),
        request.HasDiscardedBytes ? request.DiscardedBytes : null, request.KeepCopy);

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>: a method that this version does not know.</exception>
    public static RejoinOutcome FromWire(Wire.RejoinResponse answer) => new(
        Known<RejoinMethod>(answer.Method), answer.KeptDirectory.Length > 0 ? answer.KeptDirectory : null)
    {
        Source = answer.Source.Length > 0 ? answer.Source : null,
    };

    private static T Known<T>(string name)
        where T : struct, Enum => Enum.TryParse<T>(name, out var value) && Enum.IsDefined(value)
        ? value
        : throw new PgClusterException(Reason.InvalidArgument, $"'{name}' is not a valid {typeof(T).Name} in this version of PgCluster");
}

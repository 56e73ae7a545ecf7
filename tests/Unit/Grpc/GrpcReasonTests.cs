using Grpc.Core;
using PgCluster.Adapters.Grpc;

namespace PgCluster.Tests.Unit.Grpc;

public sealed class GrpcReasonTests
{
    public static TheoryData<Reason> EveryReason => [.. Enum.GetValues<Reason>()];

    [Theory]
    [MemberData(nameof(EveryReason))]
    public void Every_reason_round_trips_through_a_gRPC_status(Reason reason)
    {
        var status = GrpcReason.ToStatus(new PgClusterException(reason, "why"));

        Assert.Equal((reason, "why"), (GrpcReason.Find(status), status.Status.Detail));
        // The status Internal tells a client nothing, so only Reason.Internal may map to it.
        Assert.Equal(reason == Reason.Internal, status.StatusCode == StatusCode.Internal);
    }

    [Theory]
    [InlineData("NoSuchReason")]
    [InlineData("6")]
    [InlineData("lockheld")]
    [InlineData("")]
    public void An_unknown_reason_in_the_trailer_is_ignored(string name) =>
        Assert.Null(GrpcReason.Find(new RpcException(new Status(StatusCode.Aborted, ""), new Metadata { { "pgcluster-reason", name } })));
}

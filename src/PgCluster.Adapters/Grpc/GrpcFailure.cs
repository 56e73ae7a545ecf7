using Grpc.Core;

namespace PgCluster.Adapters.Grpc;

/// <summary>Interprets the errors of gRPC calls.</summary>
internal static class GrpcFailure
{
    /// <summary>
    /// True when the connection broke or could not be established. The channel uses statuses other than Unavailable for mismatched
    /// certificates, an unanswered ping, and a peer that is closing.
    /// </summary>
    public static bool IsUnreachable(this RpcException failure) =>
        failure.StatusCode == StatusCode.Unavailable || failure.Status.DebugException is HttpRequestException or IOException;

    /// <summary>The error text for users. The exception's own message includes all inner exceptions and their stack traces.</summary>
    public static string Describe(this Exception failure) => failure switch
    {
        // Only the innermost exception names the cause of a connection failure.
        RpcException { Status.DebugException: { } cause } unanswered when unanswered.IsUnreachable() => cause.GetBaseException().Message,
        RpcException { StatusCode: StatusCode.Cancelled } call when call.Status.DebugException?.GetBaseException() is TimeoutException =>
            "the connection attempt timed out",
        RpcException { Status.Detail: "" } silent => silent.StatusCode.ToString(),
        RpcException answer => answer.Status.Detail,
        _ => failure.Message,
    };
}

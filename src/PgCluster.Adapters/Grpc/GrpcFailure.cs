using Grpc.Core;

namespace PgCluster.Adapters.Grpc;

/// <summary>What a failed call says of the peer.</summary>
internal static class GrpcFailure
{
    /// <summary>
    /// True when no answer came because the connection broke or was never made. The channel has other names than Unavailable for some of
    /// these: certificates that do not fit, a ping without an answer, a peer that is closing.
    /// </summary>
    public static bool IsUnreachable(this RpcException failure) =>
        failure.StatusCode == StatusCode.Unavailable || failure.Status.DebugException is HttpRequestException or IOException;

    /// <summary>What a person reads of it. The message of a failed call has all exceptions below it in it, with their stacks.</summary>
    public static string Describe(this Exception failure) => failure switch
    {
        // What broke a connection stands innermost; what is around it says that something did.
        RpcException { Status.DebugException: { } cause } unanswered when unanswered.IsUnreachable() => cause.GetBaseException().Message,
        RpcException { StatusCode: StatusCode.Cancelled } call when call.Status.DebugException?.GetBaseException() is TimeoutException =>
            "the connection attempt timed out",
        RpcException { Status.Detail: "" } silent => silent.StatusCode.ToString(),
        RpcException answer => answer.Status.Detail,
        _ => failure.Message,
    };
}

using Grpc.Core;
using Grpc.Core.Interceptors;

namespace PgCluster.Adapters.Peers;

/// <summary>Fails each call without sending it.</summary>
internal sealed class RefusedCalls(Reason reason, string message) : Interceptor
{
    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        TRequest request, ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation) => new(
        Task.FromException<TResponse>(new PgClusterException(reason, message)), Task.FromResult(Metadata.Empty),
        () => Status.DefaultCancelled, () => Metadata.Empty, () => { });
}

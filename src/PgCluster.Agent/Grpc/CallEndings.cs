using Grpc.AspNetCore.Server;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using PgCluster.Adapters.Grpc;

namespace PgCluster.Agent.Grpc;

/// <summary>
/// How the calls of a server end that a handler does not end well: an error of ours as the status that fits its reason, with the reason's
/// name in the trailers; what is cut off for a successor or for the end of the process as Unavailable, so that its client asks again. Of
/// anything else that a handler throws a client hears nothing.
/// </summary>
/// <param name="logger">Is told of calls that failed.</param>
/// <param name="replaced">Ends the calls that still run, though the server does not stop: another process answers from now on.</param>
/// <param name="streamsReplaced">Ends the open streams for the same reason.</param>
/// <param name="stopping">The server stops.</param>
internal sealed partial class CallEndings(
    ILogger<CallEndings> logger, CancellationToken replaced, CancellationToken streamsReplaced, CancellationToken stopping) : Interceptor
{
    /// <summary>
    /// Whether a request is for a stream: its calls last for as long as their clients like, and nobody waits for their end. Null for one
    /// that is no gRPC.
    /// </summary>
    public static bool? IsStream(HttpContext http) =>
        http.GetEndpoint()?.Metadata.GetMetadata<GrpcMethodMetadata>() is { } method ? method.Method.Type != MethodType.Unary : null;

    /// <summary>The address and port that a call came from.</summary>
    public static string Caller(ServerCallContext context) => context.Peer[(context.Peer.IndexOf(':', StringComparison.Ordinal) + 1)..];

    /// <summary>Makes the call of a request end with this server; to be disposed after it.</summary>
    public IDisposable Bind(HttpContext http, bool isStream)
    {
        var any = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, isStream ? streamsReplaced : replaced, stopping);
        http.RequestAborted = any.Token;
        return any;
    }

    public override Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation) =>
        EndAsync(() => continuation(request, context), context, replaced);

    public override Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request, IServerStreamWriter<TResponse> responseStream, ServerCallContext context,
        ServerStreamingServerMethod<TRequest, TResponse> continuation) => EndAsync(
        async () =>
        {
            await continuation(request, responseStream, context);

            // Without an error a client would take a stream that was cut off for a complete one.
            context.CancellationToken.ThrowIfCancellationRequested();
            return true;
        },
        context, streamsReplaced);

    private async Task<T> EndAsync<T>(Func<Task<T>> call, ServerCallContext context, CancellationToken replacement)
    {
        try
        {
            return await call();
        }
        catch (Exception e) when (Name(e, context, replacement) is { } status)
        {
            var caller = Caller(context);
            if (e is not (RpcException or PgClusterException or OperationCanceledException or IOException))
            {
                LogUnexpectedError(e, context.Method, caller);
            }

            LogFailed(context.Method, caller, status.StatusCode, status.Status.Detail);
            throw status;
        }
        catch (Exception e)
        {
            LogUnexpected(e, context.Method, Caller(context));
            throw;
        }
    }

    /// <summary>The status for what a handler threw; null for what is nobody's business but the log's.</summary>
    private RpcException? Name(Exception failure, ServerCallContext context, CancellationToken replacement) => failure switch
    {
        RpcException named => named,
        PgClusterException reasoned => GrpcReason.ToStatus(reasoned),
        // A handler that was interrupted throws what it likes; the interruption is what happened.
        _ when !context.CancellationToken.IsCancellationRequested => null,
        _ when replacement.IsCancellationRequested =>
            new RpcException(new Status(StatusCode.Unavailable, "The daemon was replaced by a new process. Retry the call.")),
        _ when stopping.IsCancellationRequested => new RpcException(new Status(StatusCode.Unavailable, "The server is stopping.")),
        _ => new RpcException(new Status(StatusCode.Cancelled, "The client cancelled the call or disconnected.")),
    };

    [LoggerMessage(
        EventId = 7103, EventName = "grpc.call.failed", Level = LogLevel.Information,
        Message = "Call {Method} from {Peer} failed with {Status}: {Detail}")]
    private partial void LogFailed(string method, string peer, StatusCode status, string detail);

    [LoggerMessage(
        EventId = 7110, EventName = "grpc.handler.error", Level = LogLevel.Error, Message = "Unexpected error in {Method} from {Peer}")]
    private partial void LogUnexpected(Exception exception, string method, string peer);

    [LoggerMessage(
        EventId = 7104, EventName = "grpc.handler.fault", Level = LogLevel.Error,
        Message = "The handler of {Method} from {Peer} failed while the call was being cancelled")]
    private partial void LogUnexpectedError(Exception exception, string method, string peer);
}

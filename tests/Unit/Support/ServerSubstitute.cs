using NSubstitute;
using PgCluster.Engine.Ports;

namespace PgCluster.Tests.Unit.Support;

internal static class ServerSubstitute
{
    /// <summary>How often a substitute has received a call of that name, on itself or on one of the ports that change the server.</summary>
    public static int CallsOf(this IPostgresServer server, string method) =>
        new object[] { server, server.Process, server.Replication, server.StandbySource }
            .SelectMany(port => port.ReceivedCalls())
            .Count(call => call.GetMethodInfo().Name == method);
}

using NSubstitute;
using PgCluster.Engine.Ports;

namespace PgCluster.Tests.Unit.Support;

internal static class ServerSubstitute
{
    /// <summary>
    /// Creates a substitute with all its ports. NSubstitute otherwise creates a port when it is first read, and two threads that read it
    /// at the same time get different ones.
    /// </summary>
    public static IPostgresServer Create()
    {
        var server = Substitute.For<IPostgresServer>();
        foreach (var port in typeof(IPostgresServer).GetProperties())
        {
            _ = port.GetValue(server);
        }

        return server;
    }

    /// <summary>How often a substitute has received a call of that name, on itself or on one of the ports that change the server.</summary>
    public static int CallsOf(this IPostgresServer server, string method) =>
        new object[] { server, server.Process, server.Replication, server.StandbySource }
            .SelectMany(port => port.ReceivedCalls())
            .Count(call => call.GetMethodInfo().Name == method);
}

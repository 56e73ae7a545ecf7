using System.Net;
using System.Net.Sockets;
using PgCluster.Adapters;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Grpc;

public sealed class KnownHostTests
{
    private static readonly IPAddress[] First = [IPAddress.Parse("127.0.0.2")];

    private readonly FakeTimeProvider _time = new();
    private readonly KnownHost _host;
    private Task<IPAddress[]> _answer = Task.FromResult(First);

    public KnownHostTests() => _host = new("db", _ => _answer, _time);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_last_address_is_used_while_lookups_fail_or_hang(bool hangs)
    {
        await ResolveLaterAsync();
        _answer = hangs ? new TaskCompletionSource<IPAddress[]>().Task : Task.FromException<IPAddress[]>(new SocketException());

        Assert.Equal(First, await ResolveLaterAsync());
        Assert.Equal(First, await ResolveLaterAsync());
        Assert.Equal("127.0.0.2", _host.FallbackAddress);
    }

    [Fact]
    public async Task A_changed_address_is_used()
    {
        await ResolveLaterAsync();
        _answer = Task.FromResult<IPAddress[]>([IPAddress.Loopback]);

        Assert.Equal([IPAddress.Loopback], await ResolveLaterAsync());
        Assert.Null(_host.FallbackAddress);
    }

    private Task<IPAddress[]> ResolveLaterAsync()
    {
        _time.Advance(TimeSpan.FromSeconds(3));
        return _host.ResolveAsync(TestContext.Current.CancellationToken);
    }
}

using System.Net;
using System.Net.Sockets;
using Microsoft.Win32.SafeHandles;
using PgCluster.Handoff;

namespace PgCluster.Tests.Integration.Handoff;

/// <summary>The descriptors that pass from process to process.</summary>
public sealed class DescriptorTests : IAsyncDisposable
{
    private static readonly IPEndPoint AnyPort = new(IPAddress.Loopback, 0);

    private readonly HandoffFolder _folder = new();

    public ValueTask DisposeAsync() => _folder.DisposeAsync();

    [Theory]
    [InlineData(1, Traits = ["Run", "all"])]
    [InlineData(2, Traits = ["Run", "all"])]
    [InlineData(3)]
    public async Task Every_successfully_added_descriptor_reaches_the_successor(int seed)
    {
        var first = await _folder.OwnerAsync("a");

        // The owner keeps changing its descriptors until the handoff locks them, and then prints those that it has.
        first.Tell($"mutate {seed}");
        var second = _folder.Daemon("b");
        await second.SaysAsync("serving");

        var taken = await second.AskAsync("items", "items");
        Assert.Equal(await first.SaysAsync("locked"), taken);
        second.Tell("ready");

        Assert.Equal("UpgradeCompleted", await first.SaysAsync("mutated"));
        Assert.Equal(0, await first.ExitAsync());
    }

    [Fact]
    [Trait("Run", "all")]
    public async Task Six_hundred_listeners_are_transferred_including_those_that_the_application_has_closed()
    {
        var first = await _folder.OwnerAsync("a");
        first.Tell("listen 600");
        await first.SaysAsync("listened");
        var second = _folder.Daemon("b");
        await second.SaysAsync("serving");

        second.Tell("listen 600");
        await second.SaysAsync("listened");
        second.Tell("ready");
        await second.SaysAsync("ready");

        Assert.Equal(0, await first.ExitAsync());
        var ours = EndPoints(first);
        Assert.Equal(600, ours.Length);
        Assert.Equal(ours, EndPoints(second));

        // Ten of them exist only in the descriptor store, so their connections wait in the backlog.
        foreach (var endPoint in ours.Select(IPEndPoint.Parse))
        {
            await (await EchoClient.ConnectAsync(endPoint)).DisposeAsync();
        }

        static string[] EndPoints(DaemonProcess daemon) =>
            [
                .. daemon.ToString().Split('\n').Where(line => line.StartsWith("listening many-", StringComparison.Ordinal))
                    .Select(line => line.Split(' ')[2])
            ];
    }

    [Fact]
    public async Task Closing_or_removing_a_listener_keeps_the_path()
    {
        var path = _folder.PathOf("api");
        var part = await _folder.PartAsync("a");

        part.Descriptors.Listen("api", new UnixDomainSocketEndPoint(path)).Dispose();
        Assert.True(File.Exists(path));

        part.Descriptors.Remove("api");
        Assert.True(File.Exists(path));
    }

    [Fact]
    public async Task Removing_a_listener_deletes_its_path_on_request()
    {
        var path = _folder.PathOf("api");
        var part = await _folder.PartAsync("a");
        part.Descriptors.Listen("api", new UnixDomainSocketEndPoint(path)).Dispose();

        part.Descriptors.Remove("api", deletePath: true);

        Assert.False(File.Exists(path));
    }

    [Fact]
    public async Task A_path_that_a_dead_process_left_is_listened_on_again()
    {
        var path = _folder.PathOf("api");
        var dead = _folder.Daemon("dead", "--echo", $"api={path}");
        await dead.SaysAsync("serving");
        await dead.KillAsync();
        var part = await _folder.PartAsync("a");

        using var listener = part.Descriptors.Listen("api", new UnixDomainSocketEndPoint(path));

        var accepting = listener.AcceptAsync(TestContext.Current.CancellationToken);
        await using var client = await EchoClient.ConnectAsync(new UnixDomainSocketEndPoint(path));
        (await accepting).Dispose();
    }

    [Fact]
    public async Task A_path_that_is_in_use_or_is_a_regular_file_is_not_replaced()
    {
        var (path, file) = (_folder.PathOf("api"), _folder.PathOf("data"));
        var other = _folder.Daemon("other", "--echo", $"api={path}");
        await other.SaysAsync("serving");
        other.Tell("ready");
        await other.SaysAsync("ready");
        await File.WriteAllTextAsync(file, "precious", TestContext.Current.CancellationToken);
        await using var elsewhere = new HandoffFolder();
        var part = await elsewhere.PartAsync("a");

        Assert.Contains(
            path, Assert.Throws<HandoffException>(() => part.Descriptors.Listen("api", new UnixDomainSocketEndPoint(path))).Message,
            StringComparison.Ordinal);
        Assert.Throws<HandoffException>(() => part.Descriptors.Listen("data", new UnixDomainSocketEndPoint(file)));

        Assert.Equal("other hello", await EchoClient.AskAsync(new UnixDomainSocketEndPoint(path), "hello"));
        Assert.Equal("precious", await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task A_transferred_connection_and_pipe_stay_open_after_the_old_owner_releases_them()
    {
        using var server = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        server.Bind(AnyPort);
        server.Listen();
        var a = await _folder.PartAsync("a");
        var ours = a.Descriptors.Connect("upstream", () => Connected(server.LocalEndPoint!));
        using var accepted = await server.AcceptAsync(TestContext.Current.CancellationToken);
        await using var pipe = new System.IO.Pipes.AnonymousPipeServerStream(System.IO.Pipes.PipeDirection.In);
        var end = a.Descriptors.Open("pipe", () => new SafeFileHandle(pipe.ClientSafePipeHandle.DangerousGetHandle(), ownsHandle: false));
        await a.ReadyAsync(TestContext.Current.CancellationToken);

        var b = await _folder.PartAsync("b");
        using var theirs = b.Descriptors.FindConnection("upstream")!;
        var theirEnd = b.Descriptors.FindFile("pipe")!;
        await b.ReadyAsync(TestContext.Current.CancellationToken);

        // The old owner closes its copies. Those of the successor must still carry data.
        ours.Dispose();
        end.Dispose();
        await a.DisposeAsync();
        pipe.DisposeLocalCopyOfClientHandle();

        var buffer = new byte[16];
        await theirs.SendAsync("up"u8.ToArray(), SocketFlags.None, TestContext.Current.CancellationToken);
        Assert.Equal(2, await accepted.ReceiveAsync(buffer, SocketFlags.None, TestContext.Current.CancellationToken));
        await accepted.SendAsync("down"u8.ToArray(), SocketFlags.None, TestContext.Current.CancellationToken);
        Assert.Equal(4, await theirs.ReceiveAsync(buffer, SocketFlags.None, TestContext.Current.CancellationToken));
        await using var writer = new FileStream(theirEnd, FileAccess.Write, bufferSize: 0);
        await writer.WriteAsync("pipe"u8.ToArray(), TestContext.Current.CancellationToken);
        Assert.Equal(4, await pipe.ReadAsync(buffer, TestContext.Current.CancellationToken));
    }

    [Fact]
    public async Task A_listener_can_be_closed_and_taken_again_and_again()
    {
        var part = await _folder.PartAsync("a");
        part.Descriptors.Listen("api", AnyPort).Dispose();
        for (var i = 0; i < 20; i++)
        {
            using var listener = part.Descriptors.FindListener("api")!;
            var accepting = listener.AcceptAsync(TestContext.Current.CancellationToken);
            await using var client = await EchoClient.ConnectAsync(listener.LocalEndPoint!);
            using var accepted = await accepting;
            Assert.True(accepted.Connected);
        }
    }

    [Fact]
    public async Task Unclaimed_descriptors_are_closed_when_the_successor_is_ready()
    {
        var first = await _folder.OwnerAsync("a", "--echo", "api=127.0.0.1:0", "--echo", "old=127.0.0.1:0");
        var gone = await first.EndPointAsync("old");
        var second = await _folder.OwnerAsync("b", "--echo", "api=127.0.0.1:0");
        await second.SaysAsync("step UnusedClosed");

        Assert.Equal(0, await first.ExitAsync());
        Assert.Equal("api", await second.AskAsync("items", "items"));
        Assert.Equal(
            SocketError.ConnectionRefused,
            (await Assert.ThrowsAsync<SocketException>(() => EchoClient.ConnectAsync(gone))).SocketErrorCode);
    }

    [Fact]
    public async Task Child_processes_do_not_inherit_received_descriptors()
    {
        var a = await _folder.PartAsync("a");
        using var made = a.Descriptors.Listen("api", AnyPort);
        await a.ReadyAsync(TestContext.Current.CancellationToken);
        var b = await _folder.PartAsync("b");

        using var received = b.Descriptors.FindListener("api")!;
        using var program = System.Diagnostics.Process.Start(new System.Diagnostics.ProcessStartInfo(
            "sh", ["-c", "readlink /proc/self/fd/* 2>/dev/null"]) { RedirectStandardOutput = true })!;
        var open = await program.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await program.WaitForExitAsync(TestContext.Current.CancellationToken);

        // Both of our copies are of the same socket, whose number the kernel tells.
        var socket = File.ResolveLinkTarget($"/proc/self/fd/{received.SafeHandle.DangerousGetHandle()}", returnFinalTarget: false)!.Name;
        Assert.StartsWith("socket:", socket, StringComparison.Ordinal);
        Assert.DoesNotContain(socket, open, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_address_in_use_is_named()
    {
        using var taken = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        taken.Bind(AnyPort);
        taken.Listen();
        var part = await _folder.PartAsync("a");

        var error = Assert.Throws<HandoffException>(() => part.Descriptors.Listen("api", taken.LocalEndPoint!));

        Assert.Equal(HandoffError.System, error.Error);
        Assert.Contains(taken.LocalEndPoint!.ToString()!, error.Message, StringComparison.Ordinal);
        Assert.Empty(part.Descriptors.Items);
    }

    [Fact]
    public async Task An_inherited_listener_is_blocking_for_its_caller_and_stays_nonblocking_for_the_predecessor()
    {
        const int NonBlocking = 0x800;
        var a = await _folder.PartAsync("a");
        using var ours = a.Descriptors.Listen("api", AnyPort);
        using var client = Connected(ours.LocalEndPoint!);
        using var accepted = await ours.AcceptAsync(TestContext.Current.CancellationToken);
        await a.ReadyAsync(TestContext.Current.CancellationToken);

        var b = await _folder.PartAsync("b");
        using var theirs = b.Descriptors.FindListener("api")!;

        var flags = File.ReadLines($"/proc/self/fdinfo/{ours.Handle}").Single(line => line.StartsWith("flags:", StringComparison.Ordinal));
        Assert.True(theirs.Blocking);
        Assert.Equal(NonBlocking, Convert.ToInt32(flags.Split('\t')[1], 8) & NonBlocking);
    }

    [Fact]
    public async Task A_synchronous_read_waits_on_a_connection_that_the_predecessor_used_asynchronously()
    {
        var token = TestContext.Current.CancellationToken;
        var a = await _folder.PartAsync("a");
        using var server = a.Descriptors.Listen("api", AnyPort);
        using var ours = a.Descriptors.Connect("upstream", () => Connected(server.LocalEndPoint!));
        using var peer = await server.AcceptAsync(token);
        await ours.SendAsync(new byte[1], token);
        await a.ReadyAsync(token);

        var b = await _folder.PartAsync("b");
        using var theirs = b.Descriptors.FindConnection("upstream")!;
        var reading = Task.Run(() => theirs.Receive(new byte[1]), token);
        await Task.Delay(200, token);
        await peer.SendAsync(new byte[1], token);

        Assert.Equal(1, await reading);
    }

    private static Socket Connected(EndPoint endPoint)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Connect(endPoint);
        return socket;
    }
}

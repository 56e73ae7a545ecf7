using System.Runtime.CompilerServices;
using System.Threading.Channels;
using NSubstitute;
using NSubstitute.ExceptionExtensions;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Poolers;
using PgCluster.Engine.Store;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Poolers;

public sealed class PrimaryKeyStreamTests
{
    private const string Key = "/master";

    private static readonly TimeSpan Poll = TimeSpan.FromMinutes(1);

    private readonly FakeTimeProvider _time = new();
    private readonly IClusterStore _store = Substitute.For<IClusterStore>();
    private readonly RecordingLogger<PrimaryKeyStream> _logger = new();
    private readonly Channel<StoreEvent> _events = Channel.CreateUnbounded<StoreEvent>();
    private readonly PrimaryKeyStream _stream;

    public PrimaryKeyStreamTests()
    {
        _stream = new PrimaryKeyStream(_store, [Key], Poll, TimeSpan.FromSeconds(5), _time, _logger);
        _store.WatchAsync(Key, false, Arg.Any<long>(), Arg.Any<CancellationToken>()).Returns(_ => new FakeWatch(_events));
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_stream_yields_the_current_value_and_then_changes_until_canceled()
    {
        Stored("initial", 5);
        using var stop = new CancellationTokenSource();
        await using var reader = _stream.ReadAllAsync(stop.Token).GetAsyncEnumerator(Token);

        Assert.Equal(new KeyedValue(Key, "initial", 5), await NextAsync(reader));
        _events.Writer.TryWrite(Put("changed", 6));
        Assert.Equal(new KeyedValue(Key, "changed", 6), await NextAsync(reader));
        _events.Writer.TryWrite(new StoreEvent.Delete(Key, 7));
        Assert.Equal(new KeyedValue(Key, null, 7), await NextAsync(reader));

        await stop.CancelAsync();
        Assert.False(await reader.MoveNextAsync());
        Assert.Equal(0, _time.ArmedTimers);
    }

    [Fact]
    public async Task An_empty_initial_value_is_yielded()
    {
        Stored("", 5);
        await using var reader = _stream.ReadAllAsync(Token).GetAsyncEnumerator(Token);

        Assert.Equal(new KeyedValue(Key, "", 5), await NextAsync(reader));
    }

    [Fact]
    public async Task An_absent_key_is_yielded_once_and_polling_finds_missed_changes()
    {
        Absent(5);
        await using var reader = _stream.ReadAllAsync(Token).GetAsyncEnumerator(Token);
        Assert.Equal(new KeyedValue(Key, null, 5), await NextAsync(reader));

        Absent(6);
        await _time.WhenTimerAsync(Poll);
        _time.Advance(Poll);
        await _time.WhenTimerAsync(Poll);
        Stored("late", 7);
        _time.Advance(Poll);

        Assert.Equal(new KeyedValue(Key, "late", 7), await NextAsync(reader));
    }

    [Fact]
    public async Task A_stale_poll_does_not_override_a_watch_event()
    {
        Stored("old", 5);
        await using var reader = _stream.ReadAllAsync(Token).GetAsyncEnumerator(Token);
        await NextAsync(reader);
        _events.Writer.TryWrite(Put("new", 6));
        Assert.Equal("new", (await NextAsync(reader)).Value);

        await _time.WhenTimerAsync(Poll);
        _time.Advance(Poll);
        await _time.WhenTimerAsync(Poll);
        _events.Writer.TryWrite(Put("newest", 7));

        Assert.Equal("newest", (await NextAsync(reader)).Value);
    }

    [Fact]
    public async Task The_key_is_read_again_after_a_watch_gap()
    {
        Stored("old", 5);
        await using var reader = _stream.ReadAllAsync(Token).GetAsyncEnumerator(Token);
        await NextAsync(reader);

        Stored("new", 9);
        _events.Writer.TryWrite(new StoreEvent.Gap(8));

        Assert.Equal(new KeyedValue(Key, "new", 9), await NextAsync(reader));
    }

    [Fact]
    public async Task The_stream_survives_an_etcd_outage()
    {
        _store.ListAsync(Key, Arg.Any<CancellationToken>()).ThrowsAsync(new PgClusterException(Reason.NoQuorum, "no leader"));
        await using var reader = _stream.ReadAllAsync(Token).GetAsyncEnumerator(Token);
        var next = NextAsync(reader);
        await _time.WhenTimerAsync(TimeSpan.FromSeconds(1));

        Stored("there", 5);
        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal("there", (await next).Value);
        Assert.Contains(_logger.Entries, entry => entry.Id == 2041);
    }

    [Fact]
    public async Task An_unexpected_exception_is_propagated()
    {
        _store.ListAsync(Key, Arg.Any<CancellationToken>()).ThrowsAsync(new InvalidOperationException("defect"));
        await using var reader = _stream.ReadAllAsync(Token).GetAsyncEnumerator(Token);

        await Assert.ThrowsAsync<InvalidOperationException>(() => NextAsync(reader));
    }

    private static StoreEvent.Put Put(string value, long revision) => new(new StoreEntry(Key, value, 1, revision, 1));

    private static async Task<KeyedValue> NextAsync(IAsyncEnumerator<KeyedValue> reader)
    {
        Assert.True(await reader.MoveNextAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(20), Token));
        return reader.Current;
    }

    // Includes another key with the same prefix, which must be ignored.
    private void Stored(string value, long revision) => _store.ListAsync(Key, Arg.Any<CancellationToken>()).Returns(
        new StoreRange([new StoreEntry(Key, value, 1, revision, 1), new StoreEntry(Key + "/lock", "x", 1, 3, 1)], revision));

    private void Absent(long revision) => _store.ListAsync(Key, Arg.Any<CancellationToken>()).Returns(
        new StoreRange([new StoreEntry(Key + "/lock", "x", 1, 99, 1)], revision));

    private sealed class FakeWatch(Channel<StoreEvent> events) : IStoreWatch
    {
        public async IAsyncEnumerable<StoreEvent> ReadAllAsync([EnumeratorCancellation] CancellationToken cancellationToken)
        {
            await foreach (var change in events.Reader.ReadAllAsync(cancellationToken))
            {
                yield return change;
            }
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}

using PgCluster.Engine.Features.VirtualAddress;
using PgCluster.Tests.Unit.Sites;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.VirtualAddress;

/// <summary>The kernel keeps the address for 10 s after a renewal.</summary>
public sealed class LocalAddressTests
{
    private readonly FakeAddressHost _host = new();
    private SampleAgent _agent = null!;
    private SteppedLoops _loops = null!;
    private LocalAddress _address = null!;

    public LocalAddressTests() => Create(hasCallback: true);

    [Theory]
    [InlineData(true, 10)]
    [InlineData(false, 4)]
    public void A_holder_without_a_majority_announces_the_address_less_often(bool hasMajority, int renewals)
    {
        Hold(4, hasMajority);
        Assert.Equal((3, 3), (_host.Count("hold"), _host.Count("reset")));
        _host.Calls.Clear();
        Hold(20, hasMajority);
        Assert.Equal(Enumerable.Repeat("hold", renewals), _host.Calls);
    }

    [Fact]
    public void The_clients_of_a_former_holder_are_reset_at_once_and_three_times()
    {
        Hold(8.5);
        for (var second = 0; second < 10; second++)
        {
            _address.NoteClients("a2", ["client:1"]);
            Hold(0);
            Assert.NotEqual(0, _host.Count("reset client:1"));
            Hold(1);
        }

        Assert.Equal(3, _host.Count("reset client:1"));
    }

    [Fact]
    public void A_stalled_host_drops_a_late_renewal_unless_the_address_would_expire()
    {
        _host.IsStalled = true;
        Hold(7.75);
        Assert.Equal(1, _host.Count("hold"));
        Hold(0.25);
        Assert.Equal(2, _host.Count("hold"));
    }

    [Fact]
    public void An_isolated_host_keeps_its_connections_and_takes_the_address_back_at_once()
    {
        Hold(4);
        _host.IsStalled = true;
        Release(isReplaced: false);
        Assert.Equal((false, 0), (_host.HasAddress, _host.Count("close")));
        Hold(0);
        Assert.True(_host.HasAddress);
    }

    [Fact]
    public void A_replaced_host_closes_its_connections_once_and_names_them_for_five_seconds()
    {
        Hold(0);
        _host.Calls.Clear();
        _host.Clients = ["client:1"];
        Release(isReplaced: true);
        _loops.Run(4.9);
        Release(isReplaced: true);
        Assert.Equal(["release", "close"], _host.Calls);
        Assert.Equal(["client:1"], _address.Clients!);
        _loops.Run(0.1);
        Assert.Null(_address.Clients);
    }

    [Theory]
    [InlineData(false, false, 0)]
    [InlineData(false, true, 1)]
    [InlineData(true, false, 1)]
    public void The_callback_learns_of_the_loss_of_an_address_that_was_inherited_or_has_expired(bool wasHeld, bool isInKernel, int calls)
    {
        if (wasHeld)
        {
            Hold(0);
        }

        _host.HasAddress = isInKernel;
        Release(isReplaced: true);
        _loops.Start(_address.RunCallbacksAsync);
        Assert.Equal((false, calls, 0), (_host.HasAddress, _host.Count("released"), _host.Count("acquired")));
    }

    [Fact]
    public void A_failed_callback_is_a_fault_until_its_repetition_succeeds()
    {
        _host.CallbackSucceeds = _ => false;
        Hold(0);
        _loops.Start(_address.RunCallbacksAsync);
        Hold(4.5);
        Assert.Equal((3, "virtual_address.callback failed: exit code 1"), (_host.Count("acquired"), _address.Fault));
        Assert.Single(_agent.Log.Entries, entry => entry.Id == 2603);
        _host.CallbackSucceeds = _ => true;
        Hold(10);
        Assert.Equal((4, null), (_host.Count("acquired"), _address.Fault));
    }

    [Fact]
    public async Task A_node_that_could_not_acquire_the_address_declines_it_for_a_minute()
    {
        _host.CallbackSucceeds = holds => !holds;
        Hold(0);
        _ = _loops.Start(_address.RunCallbacksAsync);
        Release(isReplaced: true);
        await _loops.UntilAsync(() => _host.Count("released") == 1);
        _loops.Run(59.9);
        Assert.NotNull(_address.Fault);
        _loops.Run(0.1);
        Assert.Null(_address.Fault);
    }

    [Fact]
    public void A_holder_that_cannot_renew_the_address_no_longer_claims_it_after_its_expiry()
    {
        Hold(0);
        _host.IsBroken = true;
        Hold(10);
        Assert.Equal((true, "not permitted"), (_address.IsHeld, _address.Fault));
        Hold(0.25);
        Assert.False(_address.IsHeld);
    }

    [Theory]
    [InlineData(true, true, "retire released")]
    [InlineData(true, false, "retire")]
    [InlineData(false, true, "")]
    public async Task Only_the_holder_retires_an_address_that_is_no_longer_configured(bool isHeld, bool hasCallback, string calls)
    {
        Create(hasCallback);
        if (isHeld)
        {
            Hold(0);
        }

        _host.Calls.Clear();
        await _address.RetireAsync("it was removed", CancellationToken.None);
        Assert.Equal((calls, false), (string.Join(' ', _host.Calls), _address.IsHeld));
    }

    [Fact]
    public void A_failed_callback_is_not_repeated_for_an_address_that_has_expired()
    {
        _host.CallbackSucceeds = _ => false;
        Hold(0);
        _loops.Start(_address.RunCallbacksAsync);
        _host.IsBroken = true;
        Hold(10.25);
        _host.Calls.Clear();
        _loops.Run(5);
        Assert.Empty(_host.Calls);
    }

    [Fact]
    public void A_host_that_could_not_add_the_address_has_nothing_to_release()
    {
        Release(isReplaced: true);
        _loops.Run(11);
        _host.IsBroken = true;
        Hold(0);
        _host.IsBroken = false;
        _host.Calls.Clear();
        Release(isReplaced: true);
        Assert.Empty(_host.Calls);
    }

    [Fact]
    public void No_callback_runs_unless_one_is_configured()
    {
        Create(hasCallback: false);
        Hold(0);
        _loops.Start(_address.RunCallbacksAsync);
        Assert.Equal(0, _host.Count("acquired"));
    }

    private void Create(bool hasCallback)
    {
        var config = SiteSamples.ClusterOf("a1 a2") with
        {
            VirtualAddress = new() { Ip = "10.0.0.10", Callback = hasCallback ? ["x"] : [] },
        };
        _agent = new(config, "a1");
        _loops = new(_agent.Time);
        _address = new(_agent.Parts.Node, _agent.Parts.Site, _host);
    }

    /// <summary>Holds the address now, and at every heartbeat of that time.</summary>
    private void Hold(double seconds, bool hasMajority = true)
    {
        _loops.Start(token => _address.HoldAsync("test", hasMajority, TimeSpan.FromSeconds(1), token));
        if (seconds > 0)
        {
            _loops.Run(0.25);
            Hold(seconds - 0.25, hasMajority);
        }
    }

    private void Release(bool isReplaced) => _loops.Start(token => _address.ReleaseAsync("test", isReplaced, token));
}

using PgCluster.Engine.Features.Sites;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

public sealed class EtcdIdentityTests
{
    private const string First = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    private const string Second = "-----BEGIN CERTIFICATE-----\nBBBB\n-----END CERTIFICATE-----\n";

    private static readonly string Settings = EtcdSettings.Create(new(Documents.Of(3).Config, "pg1"));

    [Fact]
    public void A_creation_has_a_new_token_unless_it_continues_an_interrupted_one()
    {
        var token = EtcdIdentity.OfCreation("shop", ["", ""]);

        Assert.NotEqual(token, EtcdIdentity.OfCreation("shop", ["", ""]));
        Assert.Equal(token, EtcdIdentity.OfCreation("shop", ["", EtcdSettings.Forming(Settings, "members", token)]));
        Assert.Equal("etcd-cluster", EtcdIdentity.OfCreation("shop", ["", Settings]));
    }

    [Fact]
    public void The_hosts_of_a_manual_setup_agree_until_the_CA_or_the_epoch_changes()
    {
        var token = EtcdIdentity.OfManualSetup(InEpoch(1), First + Second);

        Assert.Equal(token, EtcdIdentity.OfManualSetup(InEpoch(1), Second.ReplaceLineEndings("\r\n") + "a note\n" + First));
        Assert.NotEqual(token, EtcdIdentity.OfManualSetup(InEpoch(1), First));
        Assert.NotEqual(token, EtcdIdentity.OfManualSetup(InEpoch(2), First + Second));
    }

    [Fact]
    public void Only_the_repetition_of_a_forced_move_has_its_token()
    {
        var copy = new StoreCopy(1, 7, DateTimeOffset.UnixEpoch, new Dictionary<string, string>());
        var token = EtcdIdentity.OfForcedMove(InEpoch(2), copy);

        Assert.Equal(token, EtcdIdentity.OfForcedMove(InEpoch(2), copy));
        Assert.NotEqual(token, EtcdIdentity.OfForcedMove(InEpoch(3), copy));
        Assert.NotEqual(token, EtcdIdentity.OfForcedMove(InEpoch(2), copy with { At = copy.At.AddDays(1) }));
    }

    [Fact]
    public void An_update_neither_adds_nor_changes_the_token_of_a_member()
    {
        var formed = EtcdSettings.Forming(Settings, "members", "token");

        Assert.Equal(Settings, EtcdSettings.Complete(Settings, restrictsPeers: false));
        Assert.Equal(formed, EtcdSettings.Complete(formed, restrictsPeers: false));
    }

    private static Engine.Configuration.ClusterConfig InEpoch(int epoch) =>
        Documents.Of(3).Set("etcd", "epoch", FormattableString.Invariant($"{epoch}")).Config;
}

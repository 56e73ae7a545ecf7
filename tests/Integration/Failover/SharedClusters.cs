using PgCluster.Tests.Integration.Membership;
using PgCluster.Tests.Integration.Upgrade;

namespace PgCluster.Tests.Integration.Failover;

/// <summary>The tests that share a cluster with the product's settings.</summary>
[CollectionDefinition]
public sealed class PlainCluster : ICollectionFixture<ClusterLab>, IClassFixture<SoundCluster<ClusterLab>>;

/// <summary>The tests that share a cluster with the shortest lease of a leader.</summary>
[CollectionDefinition]
public sealed class FastLeaderCluster : ICollectionFixture<FastLeaderLab>, IClassFixture<SoundCluster<FastLeaderLab>>;

/// <summary>The tests that share a cluster whose leader names the synchronous standby.</summary>
[CollectionDefinition]
public sealed class AvailabilityCluster : ICollectionFixture<AvailabilityLab>, IClassFixture<SoundCluster<AvailabilityLab>>;

/// <summary>The tests that share a cluster to which nodes come and from which they go.</summary>
[CollectionDefinition]
public sealed class MembersCluster : ICollectionFixture<MembersLab>, IClassFixture<SoundCluster<MembersLab>>;

/// <summary>The tests that share a cluster whose daemons can be followed by others.</summary>
[CollectionDefinition]
public sealed class UpgradeCluster : ICollectionFixture<UpgradeLab>, IClassFixture<SoundCluster<UpgradeLab>>;

/// <summary>
/// Gives each class of a collection a cluster that is sound: what the class before has left, or, where it does not recover, a new one.
/// </summary>
/// <param name="lab">The cluster that the classes share.</param>
public sealed class SoundCluster<TLab>(TLab lab) : IAsyncLifetime
    where TLab : ClusterLab
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    public async ValueTask InitializeAsync()
    {
        try
        {
            await lab.WaitUntilSoundAsync(Patience);
        }
        catch (Exception e) when (e is TimeoutException or PgClusterException)
        {
            TestContext.Current.SendDiagnosticMessage($"{lab.Info.Name} is made anew: {e.Message}");
            await lab.RenewAsync();
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;
}

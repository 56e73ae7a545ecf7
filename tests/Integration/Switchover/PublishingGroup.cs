namespace PgCluster.Tests.Integration.Switchover;

/// <summary>The tests that share two servers that can both publish.</summary>
[CollectionDefinition]
public sealed class PublishingGroup : ICollectionFixture<PublishingServers>;

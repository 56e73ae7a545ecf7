namespace PgCluster.Tests.Integration.Leadership;

/// <summary>Two servers. The kill of the second proves that the earlier deadline of the first has passed.</summary>
public sealed class GuardLabs : IAsyncLifetime
{
    internal GuardLab One { get; private set; } = null!;

    internal GuardLab Later { get; private set; } = null!;

    public async ValueTask InitializeAsync() => (One, Later) = (await GuardLab.CreateAsync(), await GuardLab.CreateAsync());

    public async ValueTask DisposeAsync()
    {
        await One.DisposeAsync();
        await Later.DisposeAsync();
    }
}

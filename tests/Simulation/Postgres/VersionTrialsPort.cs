using PgCluster.Engine.Features.MajorUpgrade;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Tests.Simulation.Postgres;

/// <summary>A simulated server has no objects that could prevent an upgrade.</summary>
internal sealed class VersionTrialsPort(ServerAccess access) : IVersionTrials
{
    public async Task<UpgradeSurvey> SurveyAsync(CancellationToken cancellationToken)
    {
        await access.ConnectAsync(cancellationToken);
        return new("postgres", new("UTF8", "C", "C", true, 16), [], []) { SuperuserCanLogIn = true };
    }

    public Task<VersionTrial> TryAsync(int version, UpgradeSurvey? survey, ManagedFiles? managed, CancellationToken cancellationToken) =>
        Task.FromResult(new VersionTrial([]));

    public async Task<RehearsalResult> RehearseAsync(RehearsalOrder order, CancellationToken cancellationToken)
    {
        await access.ConnectAsync(cancellationToken);
        return new(5, null);
    }

    public Task KeepRehearsalAsync(string id, TimeSpan length) => throw new NotSupportedException();

    public Task RemoveLeftoversAsync() => Task.CompletedTask;
}

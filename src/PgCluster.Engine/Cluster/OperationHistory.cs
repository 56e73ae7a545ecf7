using System.Text.Json;

namespace PgCluster.Engine.Cluster;

/// <summary>Stores reports as JSON under keys that sort by time. Each addition deletes the oldest beyond <see cref="Most"/>.</summary>
internal static class OperationHistory
{
    /// <summary>How many reports are kept.</summary>
    public const int Most = 1000;

    public static async Task AddAsync(IClusterStore store, OperationReport report, CancellationToken cancellationToken)
    {
        var signed = report with { Certificate = report.Certificate ?? store.Author };
        await store.PutAsync(StoreKeys.History + report.Id, ToJson(signed), null, cancellationToken);
        await TrimAsync(store, cancellationToken);
    }

    /// <summary>Adds an event that every agent detects independently. Returns false if another agent has already added it.</summary>
    /// <param name="about">Identifies the event within its kind: a term and a cause.</param>
    public static async Task<bool> AddOnceAsync(
        IClusterStore store, OperationReport report, string about, CancellationToken cancellationToken)
    {
        var key = StoreKeys.Reported + report.Kind;
        var last = await store.GetAsync(key, cancellationToken);
        if (last?.Value == about)
        {
            return false;
        }

        var commit = await store.CommitAsync(
            [StoreCondition.Unchanged(key, last)],
            [
                new StoreOperation.Put(key, about),
                new StoreOperation.Put(StoreKeys.History + report.Id, ToJson(report with { Certificate = store.Author }))
            ],
            cancellationToken);
        await TrimAsync(store, cancellationToken);
        return commit.Succeeded;
    }

    /// <summary>Deletes the oldest reports beyond <see cref="Most"/>, a limited number per call, because there may be many.</summary>
    public static async Task TrimAsync(IClusterStore store, CancellationToken cancellationToken)
    {
        try
        {
            if (await store.ListSurplusAsync(StoreKeys.History, Most, cancellationToken) is { Count: > 0 } surplus)
            {
                await store.CommitAsync([], [.. surplus.Select(key => new StoreOperation.Delete(key))], cancellationToken);
            }
        }
        catch (PgClusterException)
        {
            // The next addition tries again.
        }
    }

    /// <summary>Adds a report if etcd is reachable. An etcd outage must not fail an operation that has finished.</summary>
    public static async Task TryAddAsync(IClusterStore store, OperationReport report, TimeSpan timeout, TimeProvider time)
    {
        using var budget = new CancellationTokenSource(timeout, time);
        try
        {
            await AddAsync(store, report, budget.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // The caller still has the report.
        }
    }

    public static string ToJson(OperationReport report) => JsonSerializer.Serialize(report, EngineJson.Default.OperationReport);

    /// <summary>Parses the output of <see cref="ToJson"/>; null for any other text.</summary>
    public static OperationReport? FromJson(string json) => EngineJson.Read(json, EngineJson.Default.OperationReport);
}

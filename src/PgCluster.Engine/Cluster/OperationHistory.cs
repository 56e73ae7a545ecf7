using System.Text.Json;

namespace PgCluster.Engine.Cluster;

/// <summary>
/// Reports as they stand in the history: JSON under a key that sorts by time. Whoever adds one takes away the oldest beyond
/// <see cref="Most"/>.
/// </summary>
internal static class OperationHistory
{
    /// <summary>How many reports are kept.</summary>
    public const int Most = 1000;

    /// <summary>Adds a report to the history of the cluster.</summary>
    public static async Task AddAsync(IClusterStore store, OperationReport report, CancellationToken cancellationToken)
    {
        var signed = report with { Certificate = report.Certificate ?? store.Author };
        await store.PutAsync(StoreKeys.History + report.Id, ToJson(signed), null, cancellationToken);
        await TrimAsync(store, cancellationToken);
    }

    /// <summary>
    /// Adds what every agent finds out by itself, unless one of them has: the first one's words stand. False when it was not this one.
    /// </summary>
    /// <param name="about">What tells it from others of its kind: a term and a cause.</param>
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

    /// <summary>Takes away the oldest reports beyond <see cref="Most"/>, a few at a time: an old history is long.</summary>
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
            // Whoever adds the next one does it.
        }
    }

    /// <summary>
    /// Adds a report as far as the store can be reached: the operation is over, and a store that is gone must not turn it into a failure.
    /// </summary>
    public static async Task TryAddAsync(IClusterStore store, OperationReport report, TimeSpan timeout, TimeProvider time)
    {
        using var budget = new CancellationTokenSource(timeout, time);
        try
        {
            await AddAsync(store, report, budget.Token);
        }
        catch (Exception e) when (e is PgClusterException or OperationCanceledException)
        {
            // The report is with the caller.
        }
    }

    public static string ToJson(OperationReport report) => JsonSerializer.Serialize(report, EngineJson.Default.OperationReport);

    /// <summary>Parses the output of <see cref="ToJson"/>; null for any other text.</summary>
    public static OperationReport? FromJson(string json) => EngineJson.Read(json, EngineJson.Default.OperationReport);
}

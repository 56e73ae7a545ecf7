namespace PgCluster.Engine.Store;

/// <summary>Runs an action concurrently for several names.</summary>
internal static class AtOnce
{
    /// <summary>Waits for all actions, then throws an error that names each one that failed.</summary>
    public static async Task EachAsync(IReadOnlyCollection<string> names, Func<string, Task> action)
    {
        var tasks = names.Select(async name =>
        {
            try
            {
                await action(name);
                return null;
            }
            catch (PgClusterException e)
            {
                return new PgClusterException(e.Reason, $"{name}: {e.Message}", e) { Target = name };
            }
        }).ToArray();
        var failures = (await Task.WhenAll(tasks)).OfType<PgClusterException>().ToArray();
        if (failures.Length > 0)
        {
            throw failures.Length == 1
                ? failures[0]
                : new PgClusterException(failures[0].Reason, string.Join("; ", failures.Select(f => f.Message)), failures[0]);
        }
    }
}

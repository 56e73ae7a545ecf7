namespace PgCluster.Build;

/// <summary>
/// Runs two jobs at a time, and the background jobs beside them. More than two busy clusters miss the shipped timeouts on two cores.
/// </summary>
static class TestQueue
{
    const int Slots = 2;

    /// <param name="agent">The compilation of the agent, which occupies one slot.</param>
    public static async Task RunAsync(IEnumerable<TestJob> jobs, Task agent, Func<TestJob, Task> run)
    {
        var waiting = jobs.OrderBy(job => job.IsAlone).ToList();
        List<(Task Task, TestJob? Job)> running = [(agent, null)];
        try
        {
            while (running.Count > 0 || waiting.Count > 0)
            {
                if (!running.Exists(one => one.Task.IsCompleted) && ChooseNext() is { } next)
                {
                    waiting.Remove(next);
                    running.Add((run(next), next));
                    continue;
                }

                var ended = await Task.WhenAny(running.Select(one => one.Task));
                running.RemoveAll(one => one.Task == ended);
                await ended;
            }
        }
        finally
        {
            await Task.WhenAll(running.Select(one => one.Task)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        // A job on hosts can keep both cores busy, and the other jobs often wait. One of each kind wastes the least time.
        TestJob? ChooseNext()
        {
            var startable = waiting.FindAll(MayStart);
            var areHostsRunning = running.Exists(one => one.Job?.IsOnHosts == true);
            return startable.Find(job => !job.IsAlone && job.IsOnHosts != areHostsRunning) ?? startable.FirstOrDefault();
        }

        bool MayStart(TestJob job)
        {
            if (job.IsBackground)
            {
                return true;
            }

            var neighbors = running.Select(one => one.Job).Where(other => other?.IsBackground != true).ToList();
            return neighbors.Count < Slots && neighbors.TrueForAll(other => MayOverlap(job, other));
        }
    }

    /// <summary>The part of a job's duration that it adds to a run in which all slots are busy.</summary>
    public static double ShareOf(TestJob job) => job.IsBackground ? 0 : job.IsAlone ? 1 : 1.0 / Slots;

    static bool MayOverlap(TestJob job, TestJob? other) =>
        !job.IsAlone && (other is null ? !job.NeedsAgent : !other.IsAlone && (job.Resource is null || job.Resource != other.Resource));
}

using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Applications;

/// <summary>The parts of <see cref="DriverWriters"/> that need the test framework. A benchmark shares the rest.</summary>
internal static class DriverWaits
{
    public static void SkipUnlessInstalled() => Assert.SkipUnless(
        DriverWriters.AreInstalled,
        "it needs the packages default-jdk-headless, libpostgresql-jdbc-java, libhikaricp-java and python3-psycopg");

    /// <inheritdoc cref="DriverWriters.AllWriteSince"/>
    public static async Task<long> UntilAllWriteAsync(
        this DriverWriters writers, string host, int port, long since, TimeSpan? budget = null)
    {
        var server = FormattableString.Invariant($"{host}/32:{port}");
        try
        {
            await Poll.UntilAsync(
                $"all {writers.Driver} writers commit on {server}", () => writers.AllWriteSince(since, server) > 0, budget);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{e.Message} Errors: {string.Join("; ", writers.Errors.Distinct())}", e);
        }

        return writers.AllWriteSince(since, server)!.Value;
    }
}

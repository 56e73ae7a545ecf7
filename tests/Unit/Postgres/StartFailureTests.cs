using PgCluster.Adapters.Postgres;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class StartFailureTests
{
    [Theory]
    [InlineData(
        "12:00 [7] LOG:  entering standby mode\n12:00 [7] FATAL:  recovery aborted because of insufficient parameter settings\n"
            + "12:00 [7] DETAIL:  max_connections = 40 is too low.\n12:00 [6] LOG:  shutting down",
        "recovery aborted because of insufficient parameter settings: max_connections = 40 is too low.")]
    [InlineData(
        "[9] FATAL:  the database system is starting up\n[7] FATAL:  could not access file \"no_such_library\"",
        "could not access file \"no_such_library\"")]
    [InlineData("[9] FATAL:  the database system is starting up", null)]
    [InlineData("(no log at /x)", null)]
    public void The_cause_of_a_failed_start_is_found_in_the_log(string log, string? why) => Assert.Equal(why, StartFailure.Find(log));
}

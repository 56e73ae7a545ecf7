using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Tests.Unit.Access;

public sealed class ExemptionTests
{
    private static readonly HbaRule[] Generated =
    [
        new("host", "all", "postgres", "10.0.0.1/32", "scram-sha-256") { Comment = ManagedAccess.Generated },
        new("host", "replication", "replicator", "10.0.0.1/32", "scram-sha-256") { Comment = ManagedAccess.Generated },
    ];

    [Theory]
    [InlineData("host all postgres all reject", 1)]
    [InlineData("host shop app,postgres 10.0.0.0/8 reject", 1)]
    [InlineData("host replication replicator all reject", 1)]
    [InlineData("host all replicator all reject", 0)]
    [InlineData("host all postgres 192.168.0.0/16 reject", 0)]
    [InlineData("host all all all reject", 0)]
    [InlineData("local all postgres reject", 0)]
    public void Rejecting_a_role_of_the_cluster_warns_that_the_nodes_are_exempt(string line, int warnings)
    {
        var rule = HbaRule.Parse(line);

        Assert.Equal(warnings, AccessChecks.Exemptions(rule, [.. Generated, rule]).Count());
    }
}

using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class PasswordFileProperties : ParserProperties
{
    protected override Task TryAsync(Random random)
    {
        var (database, user, password) = ("d" + Word(random), "u" + Word(random), Word(random));
        var line = string.Join(':', new[] { "db1", "5432", database, user, password }
            .Select(field => field.Replace(@"\", @"\\", StringComparison.Ordinal).Replace(":", @"\:", StringComparison.Ordinal)));

        Assert.Equal(password, PasswordFile.Find([line], "db1", 5432, database, user));
        Assert.Null(PasswordFile.Find([line], "db1", 5432, database, user + Word(random)));
        Assert.NotNull(PasswordFile.Find([Damage(random, line), line], "db1", 5432, database, user));
        return Task.CompletedTask;
    }
}

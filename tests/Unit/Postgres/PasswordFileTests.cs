namespace PgCluster.Tests.Unit.Postgres;

public sealed class PasswordFileTests
{
    [Theory]
    [InlineData("pg01:5432:app:me:x", "x")]
    [InlineData("*:*:*:me:x", "x")]
    [InlineData("*:*:*:you:x|*:*:*:me:y", "y")]
    [InlineData("*:*:*:me:first|*:*:*:me:second", "first")]
    [InlineData("pg02:*:*:me:x", null)]
    [InlineData("*:5433:*:me:x", null)]
    [InlineData("*:*:replication:me:x", null)]
    [InlineData("#*:*:*:me:x", null)]
    [InlineData("*:*:me:x", null)]
    [InlineData("*:*:*:me:a:b", "a")]
    [InlineData("stray|pg01:5432:app|*:*:*:you:a:b:|*:*:*:me:x", "x")]
    [InlineData(@"*:*:*:me:a\:b\\c", @"a:b\c")]
    [InlineData(@"*:*:*:m\e:x", "x")]
    [InlineData("", null)]
    public void The_first_matching_line_supplies_the_password(string lines, string? password) =>
        Assert.Equal(password, PasswordFile.Find(lines.Split('|'), "pg01", 5432, "app", "me"));

    [Theory]
    [InlineData("/var/run/postgresql", "x")]
    [InlineData("/srv/sockets", null)]
    public void The_default_socket_directory_matches_localhost(string host, string? password)
    {
        var file = Path.GetTempFileName();
        File.WriteAllText(file, "localhost:*:*:me:x\r\n");
        var found = PasswordFile.Read(file, host, 5432, "app", "me");
        File.Delete(file);

        Assert.Equal(password, found);
    }

    [Theory]
    [InlineData("host=db hostaddr=127.0.0.2", "by name")]
    [InlineData("hostaddr=127.0.0.2", "by address")]
    public void The_lookup_prefers_host_to_hostaddr(string where, string password)
    {
        var file = Path.GetTempFileName();
        File.WriteAllLines(file, ["127.0.0.2:*:*:*:by address", "db:*:*:*:by name"]);
        var found = LibpqUri.Parse($"{where} passfile={file}").FindPassword();
        File.Delete(file);

        Assert.Equal(password, found);
    }
}

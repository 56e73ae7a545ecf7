using PgCluster.Engine.Features.Settings;
using PgCluster.Tests.Unit.Support;

namespace PgCluster.Tests.Unit.Settings;

public sealed class SettingsFileTests : ParserProperties
{
    [Theory]
    [InlineData("work_mem = '64MB'", "64MB")]
    [InlineData("\uFEFF# memory\r\n  Work_Mem\t=64 MB  # why\r\n", "64 MB")]
    [InlineData("work_mem 64MB\r", "64MB")]
    [InlineData("work_mem = \"64MB\"", "64MB")]
    [InlineData("work_mem\u00A0=\u00A064MB", "64MB")]
    [InlineData(@"work_mem = 'it''s \'#\' a\\b' # why", @"it's '#' a\b")]
    [InlineData("work_mem = ''", "")]
    [InlineData("work_mem = 1MB\n[pg_hba]\nlocal all all peer\nWORK_MEM = 2MB", "2MB")]
    public void Common_variations_of_a_setting_line_are_parsed(string text, string value) =>
        Assert.Equal([("", "work_mem", value)], SettingsFile.Parse(text).Settings!.Entries());

    [Theory]
    [InlineData("# nothing", "contains no settings")]
    [InlineData("[pg_hba]\ngenerated poolers host reject", "METHOD is not reject")]
    [InlineData("a = 'secret", "no closing quote")]
    [InlineData("a = \u2018secret\u2019", "typographic quotes")]
    [InlineData("a =", "has no value")]
    [InlineData("a = caf\uFFFD", "not UTF-8")]
    [InlineData("a: 1", "expected NAME = VALUE")]
    [InlineData("[pg02]", "[node NAME]")]
    [InlineData("host all all all md5", "belongs below a line [pg_hba]")]
    [InlineData("[pg_hba]\nhost all all md5", "line 2")]
    public void A_mistake_is_named_without_the_value(string text, string cause)
    {
        var error = Assert.Throws<PgClusterException>(() => SettingsFile.Parse(text));

        Assert.Contains(cause, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Sections_hold_the_values_of_nodes_and_the_rules()
    {
        var file = SettingsFile.Parse("a = 1\nb = 1\n[ PG_HBA ]\nlocal all all peer\n[node pg02] # small\na = 2");

        Assert.Equal(["local all all peer"], file.Rules);
        Assert.Equal(["2", "1"], file.Settings!.For("pg02").Values);
        Assert.Equal(["1", "1"], file.Settings.For("pg01").Values);
    }

    [Theory]
    [InlineData("integer", "kB", " 64 mb", "64MB")]
    [InlineData("integer", "8kB", "\"1.5 gb\"", "1.5GB")]
    [InlineData("integer", "ms", "5 MIN", "5min")]
    [InlineData("integer", "ms", "5 mb", "5 mb")]
    [InlineData("bool", null, "True", "on")]
    [InlineData("enum", null, "False", "off")]
    [InlineData("enum", null, "Logical", "logical")]
    [InlineData("string", null, "64 mb", "64 mb")]
    [InlineData("string", null, "\"$user\", public", "\"$user\", public")]
    public void A_value_is_normalized_by_its_type(string type, string? unit, string typed, string value) =>
        Assert.Equal(value, SettingText.Normalize(typed, new("", SettingSource.Default) { Type = type, Unit = unit }));

    [Theory]
    [InlineData("myext.api_key", "x", true)]
    [InlineData("archive_command", "PGPASSWORD=x push %p", true)]
    [InlineData("archive_command", "curl https://me:x@host/%f", true)]
    [InlineData("archive_command", "push --password x %p", true)]
    [InlineData("archive_command", "pgbackrest --stanza=main archive-push %p", false)]
    [InlineData("archive_command", "curl -u me:x -T %p https://host", true)]
    [InlineData("archive_command", "sshpass -p x scp %p host:", true)]
    [InlineData("archive_command", "azcopy copy %p https://host/?sig=x", true)]
    [InlineData("anon.salt", "x", true)]
    [InlineData("archive_command", "sudo -u backup cp %p /wal", false)]
    [InlineData("password_encryption", "scram-sha-256", false)]
    [InlineData("ssl_key_file", "/etc/ssl/private/server.key", false)]
    public void Secrets_are_recognized(string name, string value, bool isSecret) =>
        Assert.Equal(isSecret, SettingSecrets.IsSecret(name, value));

    protected override Task TryAsync(Random random)
    {
        var values = SettingValues.Of([("", "a", Word(random)), ("", "b.c", Word(random)), ("pg02", "a", Word(random))]);
        var text = new SettingsFile(values, ["hostssl \"a b\",c +d 10.0.0.0/8 ldap ldapprefix=\"cn=#\" # why"]).ToString();
        Assert.Equal(values.Entries(), SettingsFile.Parse(text).Settings!.Entries());
        Assert.Equal(text, SettingsFile.Parse(text).ToString());
        AssertNoneOr<PgClusterException>(Record.Exception(() => SettingsFile.Parse(Damage(random, text))));
        return Task.CompletedTask;
    }

    [Theory]
    [InlineData("ssl_cert_file")]
    [InlineData("archive_command")]
    public void A_merge_keeps_the_certificate_and_the_archive_that_the_cluster_depends_on(string name)
    {
        Assert.True(SettingPolicy.IsMerged(name, new() { Name = "c" }));
        Assert.False(SettingPolicy.IsMerged(
            name, new() { Name = "c", Postgres = new() { CaFile = "/ca.pem" }, Backup = new() { Repository = "/backup" } }));
    }
}

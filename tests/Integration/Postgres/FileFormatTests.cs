using System.Text.Json;
using PgCluster.Adapters.Settings;
using PgCluster.Engine.Access;
using PgCluster.Engine.Cluster;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>Compares the readers of PostgreSQL's file formats with a real server.</summary>
public sealed class FileFormatTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Settings_are_read_as_the_server_reads_them()
    {
        string[] pieces = ["a", " ", "''", @"\'", @"\\", @"\t", @"\n", @"\q", @"\101", @"\303\251", "é", "#", "=", "\"", ","];
        var random = new Random(1);
        string[] lines = [.. Enumerable.Range(0, 300).Select(number => $"{Any(random, "", " \t")}{Any(random, "x.Name", "X.é_")}{number}"
            + Any(random, "=", " ", "\t= ") + Any(random, $"'{string.Concat(random.GetItems(pieces, random.Next(7)))}'", "10MB", "a/b.c")
            + Any(random, "", "# it's \\", " \r"))];

        var read = await AskAsync(
            "postgresql.auto.conf", string.Join('\n', lines),
            "SELECT json_agg(setting ORDER BY seqno)::text FROM pg_file_settings WHERE name ILIKE 'x.%'");

        Assert.Equal(JsonElement.Parse(read).EnumerateArray().Select(v => v.GetString()), lines.Select(l => ConfLine.Parse(l)?.Value));
    }

    [Fact]
    public async Task Access_rules_are_read_as_the_server_reads_them()
    {
        string[] names = ["a", "\"a b\"", "\"a,#b\"", "\"a\"\"b\"", "a\" \"b", "\"@a\"", "a@b", "+\"a b\"", "a\\\nb", "\"a\\\r\n b\""];
        var random = new Random(1);
        var text = string.Join('\n', Enumerable.Range(0, 300).Select(_ => Any(random, "", "", "# \\\n", " # \f\n", "# \f") + string.Join(
            Any(random, " ", "\t", " \\\n "), Any(random, "host", "\"host\""), List(), List(),
            Any(random, "10.0.0.0/8", "\"10.1.0.0/16\"", "10.0.0.0 255.255.0.0", "all", "db.example"), Any(random, "md5", "\"reject\""))
            + Any(random, "", "\r", "# ops@example.com", " # \"open", " # caf\uFFFD"))) + "\nlocal all all trust \\";

        var read = HbaView.Parse(await AskAsync("pg_hba.conf", text, HbaView.Sql));

        Assert.InRange(read.Length, 100, 300);
        Assert.Equal(read.Select(Meaning), HbaRule.ParseFile(text).Select(Meaning));

        string List() => string.Join(Any(random, ",", ", ", ",,"), random.GetItems(names, random.Next(1, 4)));

        static string Meaning(HbaRule rule) =>
            string.Join('|', rule.Fields.Select(field => string.Join(';', HbaFile.Items(field).Select(HbaFile.Unquote))));
    }

    private static string Any(Random random, params string[] items) => items[random.Next(items.Length)];

    /// <summary>The views read the files, so the server need not load them.</summary>
    private static async Task<string> AskAsync(string file, string text, string sql)
    {
        await using var lab = new PostgresLab();
        var options = await lab.CreatePrimaryAsync("pg01");
        await lab.Open(options).Process.StartAsync(Token);
        await File.WriteAllTextAsync(Path.Combine(options.DataDirectory, file), text, Token);
        return (await PostgresLab.QueryAsync(options, sql))!;
    }
}

using System.Runtime.Versioning;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Poolers;

namespace PgCluster.Tests.Unit.Poolers;

[UnsupportedOSPlatform("windows")]
public sealed class PoolerTemplateTests : IDisposable
{
    private const string Tail = "\n[pgbouncer]\nignore_startup_parameters = options, extra_float_digits\n";

    private static readonly PrimaryAddress Primary = new("db.prod", 6000);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pgcluster-template-");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private string Template => Path.Combine(_directory.FullName, "pgbouncer.ini.template");

    private string Config => Path.Combine(_directory.FullName, "pgbouncer.ini");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Variables_are_filled_in_by_name() => Assert.Equal(
        "a = host=db.prod port=6000 dbname=orders x=<&>" + Tail,
        await RenderAsync("a = host={{.Host}} port={{ .Port }} dbname={{\t.Database}} x=<&>" + Tail));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_valid_template_is_checked_again_when_it_or_an_included_file_changes(bool isIncluded)
    {
        var included = Path.Combine(_directory.FullName, "included.ini");
        await File.WriteAllTextAsync(included, "", Token);
        await File.WriteAllTextAsync(
            Template, "[databases]\napp = host={{.Host}} port={{.Port}}" + Tail + (isIncluded ? $"%include {included}\n" : ""), Token);
        var template = new PoolerTemplate(Template, Config, "orders");
        PrimaryAddress[] primaries = [Primary];
        Assert.Null(await template.MistakeAsync(primaries, null, Token));

        await File.AppendAllTextAsync(isIncluded ? included : Template, "no setting\n", Token);

        Assert.Contains("syntax error", await template.MistakeAsync(primaries, null, Token), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Host_is_not_escaped_for_html() => Assert.Equal(
        "a = host=fe80::1%eth0" + Tail,
        await RenderAsync("a = host={{.Host}}" + Tail, new PrimaryAddress("fe80::1%eth0", 5432)));

    [Theory]
    [InlineData("a = {{.Hots}}", "line 2: unknown variable {{.Hots}}")]
    [InlineData("a = {{Host}}", "line 2: unknown variable {{Host}}")]
    [InlineData("a = {{.Host", "line 2: {{ is not closed")]
    [InlineData("a = {{.Host\n}}", "line 2: {{ is not closed")]
    public async Task Mistake_is_named_with_its_line(string text, string expected)
    {
        var error = await Assert.ThrowsAsync<PgClusterException>(() => RenderAsync("[databases]\n" + text + Tail));

        Assert.Equal(Reason.InvalidConfiguration, error.Reason);
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
        Assert.Contains(Template, error.Message, StringComparison.Ordinal);
        Assert.Equal(Template, error.Target);
    }

    [Theory]
    [InlineData("[pgbouncer]\n")]
    [InlineData("[pgbouncer]\nignore_startup_parameters = options\n")]
    [InlineData("[pgbouncer]\n;ignore_startup_parameters = extra_float_digits\n")]
    [InlineData("[pgbouncer]\nignore_startup_parameters = no_extra_float_digits\n")]
    public async Task A_template_that_does_not_ignore_extra_float_digits_is_refused(string text)
    {
        var error = await Assert.ThrowsAsync<PgClusterException>(() => RenderAsync(text));

        Assert.Equal(Reason.InvalidConfiguration, error.Reason);
        Assert.Contains("ignore_startup_parameters", error.Message, StringComparison.Ordinal);
        Assert.Contains("extra_float_digits", error.Message, StringComparison.Ordinal);
        Assert.Contains(Template, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("host\nadmin_users=evil")]
    [InlineData("host user=evil")]
    [InlineData("host;")]
    [InlineData("'host'")]
    [InlineData("a,b")]
    [InlineData("")]
    public async Task A_value_that_would_inject_settings_is_refused(string host)
    {
        var error = await Assert.ThrowsAsync<PgClusterException>(
            () => RenderAsync("a = host={{.Host}}" + Tail, new PrimaryAddress(host, 5432)));

        Assert.Equal(Reason.InvalidConfiguration, error.Reason);
        Assert.False(File.Exists(Config));
    }

    [Fact]
    public async Task Database_that_is_used_but_not_configured_is_an_error()
    {
        await File.WriteAllTextAsync(Template, "a = dbname={{.Database}}" + Tail, Token);

        var error = await Assert.ThrowsAsync<PgClusterException>(
            () => new PoolerTemplate(Template, Config, null).RenderAsync(new PoolerTarget(Primary), Token));

        Assert.Contains("line 1", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Database_of_the_target_takes_the_place_of_the_configured_one()
    {
        await File.WriteAllTextAsync(Template, "a = host={{.Host}} dbname={{.Database}}" + Tail, Token);

        Assert.Equal(
            "a = host=db.prod dbname=orders2" + Tail,
            await new PoolerTemplate(Template, Config, "orders").RenderAsync(new PoolerTarget(Primary, "orders2", "orders"), Token));
    }

    [Theory]
    [InlineData("host={{.Host}} dbname={{.Database}}", "orders", "orders2", null)]
    [InlineData("host={{.Host}} dbname={{.Database}}", "orders", "orders", null)]
    [InlineData("host={{.Host}} dbname=orders", "orders", "orders", null)]
    [InlineData("host={{.Host}} dbname=orders", "postgres", "orders", null)]
    [InlineData("host={{.Host}} dbname=orders", "postgres", "orders2", "cannot be repointed from database orders to orders2")]
    [InlineData("host={{.Host}} dbname={{.Database}}", "postgres", "orders2", "is postgres, not orders")]
    [InlineData("host={{.Host}} dbname={{.Database}}", "orders", "a b", null)]
    [InlineData("host={{.Host}} dbname={{.Database}}", "orders", "a\nb", "special meaning")]
    [InlineData("host={{.Host}} dbname='{{.Database}}'", "orders", "a b", "special meaning")]
    [InlineData("host={{.Host}} dbname={{.Database}}_1", "orders", "a b", "special meaning")]
    [InlineData("host={{.Hots}}", "orders", "orders", "line 1")]
    public async Task A_redirect_that_the_template_cannot_express_is_refused(
        string entry, string configured, string database, string? expected)
    {
        await File.WriteAllTextAsync(Template, "a = " + entry + Tail, Token);
        var redirect = new Redirect(Guid.NewGuid(), RedirectState.Pending, "db.new", 5433, database, "orders");

        var objection = await new PoolerTemplate(Template, Config, configured).ObjectionAsync(redirect, Token);

        if (expected is null)
        {
            Assert.Null(objection);
        }
        else
        {
            Assert.Contains(expected, objection, StringComparison.Ordinal);
        }

        Assert.False(File.Exists(Config));
    }

    [Fact]
    public async Task A_new_file_is_world_readable_and_leaves_no_temporary_file()
    {
        await WriteAsync();

        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead, File.GetUnixFileMode(Config));
        Assert.Equal("a = host=db.prod" + Tail, await File.ReadAllTextAsync(Config, Token));
        Assert.Equal(2, _directory.GetFiles().Length);
    }

    [Fact]
    public async Task Replacing_a_file_keeps_its_mode_and_symbolic_link()
    {
        var real = Path.Combine(_directory.CreateSubdirectory("real").FullName, "real.ini");
        await File.WriteAllTextAsync(real, "old", Token);
        File.SetUnixFileMode(real, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        File.CreateSymbolicLink(Config, real);
        using var before = File.OpenRead(real);

        await WriteAsync();

        Assert.NotNull(new FileInfo(Config).LinkTarget);
        Assert.Equal("a = host=db.prod" + Tail, await File.ReadAllTextAsync(real, Token));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead, File.GetUnixFileMode(real));

        // The file is replaced, not overwritten, so an open handle still reads the complete old content.
        using var reader = new StreamReader(before);
        Assert.Equal("old", await reader.ReadToEndAsync(Token));
    }

    [Fact]
    public async Task An_unchanged_file_is_not_rewritten()
    {
        await WriteAsync();
        var stamp = new DateTime(2020, 1, 1, 0, 0, 0, DateTimeKind.Utc);
        File.SetLastWriteTimeUtc(Config, stamp);

        await WriteAsync();

        Assert.Equal(stamp, File.GetLastWriteTimeUtc(Config));
    }

    [Fact]
    public async Task A_missing_directory_is_an_error_that_names_the_path()
    {
        await File.WriteAllTextAsync(Template, "a = host={{.Host}}" + Tail, Token);
        var config = Path.Combine(_directory.FullName, "none", "pgbouncer.ini");

        var error = await Assert.ThrowsAsync<PgClusterException>(
            () => new PoolerTemplate(Template, config, null).WriteAsync(new PoolerTarget(Primary), Token));

        Assert.Equal(Reason.InvalidConfiguration, error.Reason);
        Assert.Contains(config, error.Message, StringComparison.Ordinal);
    }

    /// <summary>DIR stands for the directory of the template; included.ini in it has <paramref name="included"/>.</summary>
    [Theory]
    [InlineData("app = host={{.Host}} port={{.Port}} dbname=app pool_size=5", "", null)]
    [InlineData(
        "  app\t=   host={{.Host}} port={{.Port}} connect_query='SELECT ''a b'''\r\n;; note\n# note\n* = host={{.Host}} port={{.Port}}\n"
            + "[users]\nann = pool_mode=session",
        "", null)]
    [InlineData("app = host={{.Host}} port=6000", "", null)]
    [InlineData(
        "%include DIR/included.ini\n[pgbouncer]\npool_mode = transaction", "app = host={{.Host}} port={{.Port}}",
        "included.ini, line 1: variables are not substituted")]
    [InlineData(
        "%include DIR/included.ini", "\nreports = host=db.reports port=6000",
        "included.ini, line 2: no database follows the primary")]
    [InlineData("%include DIR/none.ini", "", "line 2: the included file DIR/none.ini does not exist")]
    [InlineData("%include DIR/included.ini", "%include DIR/included.ini", "nested too deeply")]
    [InlineData("%include elsewhere.ini\napp = host={{.Host}} port={{.Port}}", "", null)]
    [InlineData("app = host={{.Host}}\tport={{.Port}}", "", "line 2: host of database app contains a TAB")]
    [InlineData("app = host={{.Host}} port={{.Prot}}", "", "line 2: unknown variable {{.Prot}}")]
    [InlineData("app = host={{.Host}} prot={{.Port}}", "", "line 2: database app has the unknown parameter prot")]
    [InlineData("app = host={{.Host}} port={{.Port}} connect_query='SELECT", "", "line 2: the connection string of database app")]
    [InlineData("app = port={{.Port}}", "", "line 2: database app would not follow a failover of this cluster")]
    [InlineData("app = host={{.Host}}", "", "line 2: database app would have the wrong port when it points to db.prod:6000")]
    [InlineData("app = host={{.Host}} port={{.Port}}\nreports = host=db.reports port=6000", "", null)]
    [InlineData("app = host={{.Host}} port={{.Port}}\nro = host={{.ReadHost}} port={{.ReadPort}}", "", null)]
    [InlineData("app = host={{.Host}} port={{.Port}}\nro = host={{.ReadHost}} port={{.Port}}", "", "write port={{.ReadPort}}")]
    [InlineData("app = host={{.Host}} port={{.Port}}\nold = host=db.other port=6000", "", "line 3: database old would not follow")]
    [InlineData("app host={{.Host}} port={{.Port}}", "", "line 2: syntax error")]
    [InlineData("[pgbouncer]\npol_mode = session", "", "line 3: PgBouncer 1.18.0 has no setting pol_mode")]
    [InlineData("[database]\napp = host={{.Host}} port={{.Port}}", "", "line 3: PgBouncer has no section [database]")]
    public async Task Template_errors_that_would_prevent_repointing_are_found_in_advance(
        string databases, string included, string? expected)
    {
        await File.WriteAllTextAsync(
            Template, ("[databases]\n" + databases + Tail).Replace("DIR", _directory.FullName, StringComparison.Ordinal), Token);
        await File.WriteAllTextAsync(
            Path.Combine(_directory.FullName, "included.ini"), included.Replace("DIR", _directory.FullName, StringComparison.Ordinal),
            Token);
        var running = new PoolerSetup(
            "1.18.0", new Dictionary<string, string> { ["pool_mode"] = "session", ["ignore_startup_parameters"] = "" });

        var mistake = await new PoolerTemplate(Template, Config, "orders")
            .MistakeAsync([Primary, new PrimaryAddress("db.other", 6000)], running, Token);

        if (expected is null)
        {
            Assert.Null(mistake);
        }
        else
        {
            Assert.Contains(expected.Replace("DIR", _directory.FullName, StringComparison.Ordinal), mistake, StringComparison.Ordinal);
        }

        Assert.False(File.Exists(Config));
    }

    [Theory]
    [InlineData("options, extra_float_digits")]
    [InlineData("options extra_float_digits")]
    public async Task The_setting_that_drivers_need_may_be_in_an_included_file(string value)
    {
        var included = Path.Combine(_directory.FullName, "more.ini");
        await File.WriteAllTextAsync(included, "ignore_startup_parameters = " + value, Token);

        Assert.Contains(
            "host=db.prod", await RenderAsync($"[databases]\na = host={{{{.Host}}}}\n[pgbouncer]\n%include {included}\n"),
            StringComparison.Ordinal);
    }

    private async Task<string> RenderAsync(string template, PrimaryAddress? primary = null)
    {
        await File.WriteAllTextAsync(Template, template, Token);
        return await new PoolerTemplate(Template, Config, "orders").RenderAsync(new PoolerTarget(primary ?? Primary), Token);
    }

    private async Task WriteAsync()
    {
        await File.WriteAllTextAsync(Template, "a = host={{.Host}}" + Tail, Token);
        await new PoolerTemplate(Template, Config, null).WriteAsync(new PoolerTarget(Primary), Token);
    }
}

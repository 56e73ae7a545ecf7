using PgCluster.Adapters.Settings;
using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Tests.Unit.Settings;

/// <summary>The text of user name maps: in a request, in pg_ident.conf and in a settings file.</summary>
public sealed class UserMapFileTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("pgc-maps-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(@"krb  /^(.*)@EXAMPLE\.COM$	\1", @"krb /^(.*)@EXAMPLE\.COM$ \1", @"^(.*)@EXAMPLE\.COM$")]
    [InlineData("cert \"CN=Ann Lee,O=#1\" ann #why", "cert \"CN=Ann Lee,O=#1\" ann # why", null)]
    [InlineData("os \"/^a{1,3}$\" \"all\"", "os \"/^a{1,3}$\" \"all\"", "^a{1,3}$")]
    [InlineData("include root postgres", "include root postgres", null)]
    public void A_line_keeps_its_quotes_and_its_comment(string typed, string stored, string? pattern)
    {
        var line = UserMapLine.Parse(typed);

        Assert.Equal((stored, pattern), (line.ToString(), line.SystemPattern));
    }

    [Theory]
    [InlineData("krb ann", "fewer than three fields")]
    [InlineData("", "fewer than three fields")]
    [InlineData("cert CN=Ann Lee ann", "more than three fields")]
    [InlineData("os /^a{1,3}$ app", "cannot be a list")]
    [InlineData("os \"ann app", "not closed")]
    [InlineData("os @admins app", "(@name)")]
    [InlineData("include maps.conf", "include directives")]
    [InlineData("os ann app\nos bob postgres", "one line")]
    [InlineData("os ann app\\", "one line")]
    public void A_bad_line_is_refused(string line, string cause) =>
        Assert.Contains(cause, Assert.Throws<FormatException>(() => UserMapLine.Parse(line)).Message, StringComparison.Ordinal);

    [Fact]
    public void A_file_from_Windows_is_read_with_its_continued_lines()
    {
        var file = Read(14, "\uFEFF# maps\r\n\r\nos ann \\\r\n  app # why\r\nos bob app ignored\r\n");

        Assert.Equal(["os ann app # why", "os bob app"], file.Lines);
        Assert.Equal((false, false), (file.IsManaged, file.HasIncludes));
    }

    [Fact]
    public void Included_files_take_the_place_of_their_directives()
    {
        Write("maps.d/b.conf", "os b app\ninclude ../last.conf");
        Write("maps.d/a.conf", "os a app");
        Write("maps.d/.hidden.conf", "os hidden app");
        Write("maps.d/c.txt", "os c app");
        Write("last.conf", "os last app");

        var file = Read(16, "os first app\ninclude_if_exists none.conf\ninclude_dir \"maps.d\"\n");

        Assert.Equal(["os first app", "os a app", "os b app", "os last app"], file.Lines);
        Assert.True(file.HasIncludes);
    }

    [Theory]
    [InlineData(16, "os a app\ninclude none.conf", "pg_ident.conf:2: the included file")]
    [InlineData(16, "include pg_ident.conf", "nested too deeply")]
    [InlineData(16, "include_dir none", "none")]
    [InlineData(15, "include_if_exists none.conf", "pg_ident.conf:1: include directives")]
    [InlineData(15, "\nos a", "pg_ident.conf:2: it has fewer")]
    public void The_lines_of_a_file_with_an_error_are_unknown(int major, string text, string cause)
    {
        var file = Read(major, text);

        Assert.Null(file.Lines);
        Assert.Contains(cause, file.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_settings_file_has_the_maps_before_the_rules()
    {
        var file = SettingsFile.Parse(
            "\uFEFF[pg_hba]\r\nlocal all all peer map=os\r\n[ PG_IDENT.conf ]\r\nos  ann app\r\nwork_mem = 8MB\r\n");

        Assert.Equal("work_mem = '8MB'\n\n[pg_ident]\nos ann app\n\n[pg_hba]\nlocal all all peer map=os\n", file.ToString());
        Assert.Empty(SettingsFile.Parse("[pg_ident]").UserMaps!);
        Assert.Null(SettingsFile.Parse("[pg_ident]").Rules);
        Assert.Null(SettingsFile.Parse("[pg_hba]").UserMaps);
    }

    private UserMapFile Read(int major, string text) =>
        new UserMapReader(major, null, TimeProvider.System).Read(Write("pg_ident.conf", text));

    private string Write(string name, string text)
    {
        var path = Path.Combine(_root, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, text);
        return path;
    }
}

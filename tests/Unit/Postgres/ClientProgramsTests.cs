using System.Runtime.InteropServices;
using PgCluster.Switchover;

namespace PgCluster.Tests.Unit.Postgres;

public sealed class ClientProgramsTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("pgcluster-programs-").FullName;

    [Theory]
    [InlineData("WINDOWS", "PostgreSQL/17/bin/pg_dump.exe", true)]
    [InlineData("WINDOWS", "on path/pg_dump.exe", true)]
    [InlineData("WINDOWS", "on path/pg_dump", false)]
    [InlineData("OSX", "opt/homebrew/opt/postgresql@17/bin/pg_dump", true)]
    [InlineData("OSX", "usr/local/opt/libpq/bin/pg_dump", true)]
    [InlineData("OSX", "Applications/Postgres.app/Contents/Versions/17/bin/pg_dump", true)]
    [InlineData("LINUX", "usr/lib/postgresql/17/bin/pg_dump", true)]
    [InlineData("LINUX", "usr/pgsql-17/bin/pg_dump", true)]
    [InlineData("LINUX", "on path/pg_dump.exe", false)]
    public void Pg_dump_is_found_where_each_platform_installs_it(string platform, string file, bool isFound)
    {
        var path = Path.Combine(_root, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllText(path, "");

        var found = ClientPrograms.Find("pg_dump", OSPlatform.Create(platform), _root, [Path.Combine(_root, "on path")]);

        Assert.Equal(isFound ? [path] : [], found);
        Assert.Equal(path.Replace("pg_dump", "pg_restore", StringComparison.Ordinal), new SchemaTool(path, 17).Restore);
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);
}

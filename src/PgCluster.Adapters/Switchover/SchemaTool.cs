using System.Globalization;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Switchover;

namespace PgCluster.Adapters.Switchover;

/// <summary>pg_dump and the pg_restore beside it.</summary>
/// <param name="Dump">Path of pg_dump.</param>
/// <param name="Major">Its major version: it reads servers up to that.</param>
internal sealed record SchemaTool(string Dump, int Major)
{
    private static readonly TimeSpan Budget = TimeSpan.FromSeconds(20);

    /// <summary>Path of pg_restore.</summary>
    internal string Restore => Path.Combine(Path.GetDirectoryName(Dump)!, "pg_restore");

    /// <summary>The one of this machine that fits servers of these major versions best; null when there is none.</summary>
    internal static async Task<SchemaTool?> FindAsync(int source, int target, TimeProvider time, CancellationToken cancellationToken)
    {
        var tools = new List<SchemaTool>();
        foreach (var dump in PostgresBinaries.FindClients("pg_dump").TakeWhile(_ => !tools.Exists(t => t.Major == Math.Max(source, target))))
        {
            var said = await ProgramRunner.RunAsync(new ProgramCommand(dump, ["--version"]), Budget, time, cancellationToken).ConfigureAwait(false);
            if (ReadMajor(said.Output) is { } major)
            {
                tools.Add(new SchemaTool(dump, major));
            }
        }

        var best = SchemaToolRule.Choose(tools.Select(t => t.Major), source, target);
        return tools.Find(t => t.Major == best);
    }

    /// <summary>Reads "pg_dump (PostgreSQL) 15.14 (Debian …)"; null when it is something else.</summary>
    internal static int? ReadMajor(string said)
    {
        var digits = said.AsSpan(Math.Max(0, said.IndexOf(')', StringComparison.Ordinal) + 1)).Trim();
        var end = digits.IndexOfAnyExceptInRange('0', '9');
        return int.TryParse(end < 0 ? digits : digits[..end], NumberStyles.None, CultureInfo.InvariantCulture, out var major) ? major : null;
    }
}

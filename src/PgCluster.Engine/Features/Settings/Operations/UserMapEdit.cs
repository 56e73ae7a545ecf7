using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Applies a request to the managed lines of pg_ident.conf.</summary>
internal static class UserMapEdit
{
    /// <summary>Takes over a node's file.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.NotSupportedHere"/>, <see cref="Reason.InvalidConfiguration"/>.</exception>
    public static UserMaps Import(string node, NodeConfiguration server) => server.MapFile switch
    {
        null => throw new PgClusterException(Reason.NotSupportedHere, $"the agent of {node} is too old to manage pg_ident.conf")
        {
            Target = node, Remedy = "upgrade it with Update-PgDaemon",
        },
        { Lines: { } lines } => new(Revision: 0, lines),
        { Error: var error } => throw new PgClusterException(Reason.InvalidConfiguration, $"cannot read pg_ident.conf of {node}: {error}")
        {
            Target = node, Remedy = "correct the file on that node",
        },
    };

    /// <param name="replacement">The lines that replace the stored ones; null to keep those.</param>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static UserMaps Apply(UserMaps maps, SettingsRequest request, IReadOnlyList<string>? replacement, long revision)
    {
        if (request is { Position: not null, AddRules: null })
        {
            throw Invalid("a user name map has no position, because the order of its lines does not matter");
        }

        var lines = (replacement ?? maps.Lines).Select(Parse).ToList();
        foreach (var line in (request.RemoveUserMaps ?? []).Select(Parse))
        {
            if (lines.RemoveAll(stored => stored.Text == line.Text) == 0)
            {
                throw Invalid($"'{line.Text}' is not a line of the user name maps");
            }
        }

        lines.AddRange((request.AddUserMaps ?? []).Select(Parse));
        return new(revision, [.. lines.DistinctBy(line => line.Text).Select(line => line.ToString())]);
    }

    /// <summary>The lines without their comments; none for null.</summary>
    public static string[] TextsOf(IEnumerable<string>? lines) => [.. (lines ?? []).Select(line => Parse(line).Text)];

    private static UserMapLine Parse(string text)
    {
        try
        {
            return UserMapLine.Parse(text);
        }
        catch (FormatException e)
        {
            throw Invalid($"invalid user name map '{text}': {e.Message}");
        }
    }

    private static PgClusterException Invalid(string message) =>
        new(Reason.InvalidArgument, message) { Remedy = "run Get-PgClusterAccess -UserMap to see the current lines" };
}

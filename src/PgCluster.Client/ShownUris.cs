using System.Runtime.CompilerServices;
using PgCluster.Adapters.Postgres;

namespace PgCluster.Client;

/// <summary>
/// A status shows its URIs without passwords, and the next cmdlet of a pipeline connects by them. So what was given is remembered for that very string, for as long as it lives:
/// an equal text from elsewhere gets no password.
/// </summary>
internal static class ShownUris
{
    private static readonly ConditionalWeakTable<string, string> _given = [];

    internal static string Show(string given)
    {
        var shown = LibpqUri.Parse(given).ToUri();
        _given.Add(shown, given);
        return shown;
    }

    internal static string AsGiven(string uri) => _given.TryGetValue(uri, out var given) ? given : uri;
}

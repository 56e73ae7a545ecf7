using System.Text.Json;
using PgCluster.Engine.Access;

namespace PgCluster.Adapters.Settings;

/// <summary>Reads pg_hba.conf through the server, which resolves the included files.</summary>
internal static class HbaView
{
    // Options may be secret, so only their presence is read.
    internal const string Sql = """
        SELECT coalesce(json_agg(json_build_array(type, database, user_name, CASE WHEN netmask IS NULL THEN coalesce(address, '')
          ELSE host(address::inet & netmask::inet) || '/' || masklen(inet_merge(netmask::inet | ~netmask::inet, netmask::inet)) END,
          auth_method || CASE WHEN options IS NULL THEN '' ELSE ' ...' END)), '[]')::text
        FROM pg_hba_file_rules WHERE type IS NOT NULL
        """;

    internal static HbaRule[] Parse(string json) =>
    [
        .. JsonElement.Parse(json).EnumerateArray()
            .Select(row => new HbaRule(row[0].GetString()!, List(row[1]), List(row[2]), row[3].GetString()!, row[4].GetString()!)),
    ];

    private static string List(JsonElement names) => string.Join(',', names.EnumerateArray().Select(name => Item(name.GetString()!)));

    private static string Item(string name) => name switch
    {
        ['+', .. var role] => "+" + Item(role),
        [_, ..] when name.All(c => char.IsLetterOrDigit(c) || c == '_') => name,
        _ => NewServerAccess.Quote(name),
    };
}

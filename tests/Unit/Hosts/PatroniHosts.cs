using System.Text;
using System.Text.Json.Nodes;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

/// <summary>The surveys of three hosts that run one Patroni cluster. db1 is the primary.</summary>
internal sealed class PatroniHosts
{
    /// <summary>A JSON object whose properties replace those that member.py prints on every host.</summary>
    public string Facts { get; init; } = "{}";

    /// <summary>Further lines of every survey.</summary>
    public string Lines { get; init; } = "patroni_unit=patroni.service";

    public string TagsOfLast { get; init; } = "{}";

    public PatroniSurvey[] Members => [.. Enumerable.Range(1, 3).Select(Survey)];

    public static PatroniSurvey Printing(string output, string lines = "")
    {
        var report = $"patroni={Convert.ToBase64String(Encoding.UTF8.GetBytes(output))}\n{lines}";
        return new(new HostSurvey(SshTarget.Parse("host=10.0.0.9"), report, DateTimeOffset.UnixEpoch));
    }

    private PatroniSurvey Survey(int number)
    {
        var facts = JsonNode.Parse($$"""
            {
              "name": "db{{number}}", "scope": "shop", "namespace": "/service/", "address": "10.0.0.{{number}}", "listen": "0.0.0.0:8008",
              "major_version": 4, "access": 411, "use_slots": true, "dynamic": {},
              "etcd": { "endpoints": ["http://10.0.0.{{number}}:2379"] },
              "cluster": { "members": [
                { "name": "db1", "role": "leader", "host": "10.0.0.1", "api_url": "http://10.0.0.1:8008/patroni" },
                { "name": "db2", "role": "replica", "host": "10.0.0.2", "api_url": "http://10.0.0.2:8008/patroni" },
                { "name": "db3", "role": "replica", "host": "10.0.0.3", "api_url": "http://10.0.0.3:8008/patroni", "tags": {{TagsOfLast}} }
              ] }
            }
            """)!;
        foreach (var (name, value) in JsonNode.Parse(Facts)!.AsObject())
        {
            facts[name] = value?.DeepClone();
        }

        var inRecovery = number == 1 ? "f" : "t";
        return Printing(facts.ToJsonString(), $"server=5432|170005|{inRecovery}|7000|/data|/data/postgresql.conf\n{Lines}");
    }
}

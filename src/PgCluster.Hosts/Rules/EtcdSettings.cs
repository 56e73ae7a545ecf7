namespace PgCluster.Hosts;

/// <summary>The content of /etc/default/etcd. An administrator's lines are kept.</summary>
internal static class EtcdSettings
{
    public const string File = "/etc/default/etcd";
    public const int PeerPort = 2380;

    /// <summary>The folder with etcd's own certificate files.</summary>
    public const string Folder = "/etc/etcd";

    /// <summary>The common name of all members. The peer port bypasses etcd's roles, so it must accept no other certificate.</summary>
    public const string MemberSubject = "etcd-member";

    public const string PeerRestriction = "ETCD_PEER_CERT_ALLOWED_CN=" + MemberSubject;

    /// <summary>
    /// The name of the member's certificate and key once the peers are restricted. Scripts for a manual renewal overwrite host.pem and
    /// host.key with a certificate that the peers would reject. A member reads those two files until its restart with the restriction.
    /// </summary>
    public const string MemberFiles = Folder + "/member.";

    public const string HostFiles = Folder + "/host.";

    private static IEnumerable<string> Defaults =>
        NewClusterDefaults.Etcd.Select(option => $"ETCD_{option.Flag.Replace('-', '_').ToUpperInvariant()}={option.Value}");

    public static string DataDirectory(string cluster) => "/var/lib/etcd/" + cluster;

    public static bool AreSet(string text) => Lines(text).Any(line => line.StartsWith("ETCD_", StringComparison.Ordinal));

    public static bool AreOf(string cluster, string text) => Lines(text).Contains($"ETCD_DATA_DIR={DataDirectory(cluster)}");

    public static string InitialCluster(IEnumerable<KeyValuePair<string, Uri>> members) =>
        string.Join(',', members.Select(member => $"{member.Key}={EtcdPlacement.PeerUrl(member.Value)}"));

    /// <summary>The settings of a member of a new etcd.</summary>
    public static string Create(HostRoles host)
    {
        var url = host.EtcdMembers[host.Name];
        var (client, peer) = (EtcdPlacement.Origin(url), EtcdPlacement.PeerUrl(url));
        string[] tls =
            ["CLIENT_CERT_AUTH=true", $"TRUSTED_CA_FILE={Folder}/ca.pem", $"CERT_FILE={HostFiles}pem", $"KEY_FILE={HostFiles}key"];
        return HostTexts.Lines(
        [
            "# Created by pgcluster host setup, which keeps the settings that you add.",
            $"ETCD_NAME={host.Name}",
            $"ETCD_DATA_DIR={DataDirectory(host.Config.Name)}",
            $"ETCD_INITIAL_CLUSTER={InitialCluster(host.EtcdMembers)}",
            $"ETCD_LISTEN_CLIENT_URLS={client}",
            $"ETCD_ADVERTISE_CLIENT_URLS={client}",
            $"ETCD_LISTEN_PEER_URLS={peer}",
            $"ETCD_INITIAL_ADVERTISE_PEER_URLS={peer}",
            .. url.Scheme == Uri.UriSchemeHttps ? tls.SelectMany(setting => (string[])["ETCD_" + setting, "ETCD_PEER_" + setting]) : [],
            .. Defaults,
            "ETCD_LOG_OUTPUTS=stderr",
        ]);
    }

    /// <summary>Adds the settings that an earlier version did not write.</summary>
    public static string Complete(string text, bool restrictsPeers) => HostTexts.Lines(
    [
        .. Lines(restrictsPeers ? text.Replace($"_FILE={HostFiles}", $"_FILE={MemberFiles}", StringComparison.Ordinal) : text),
        .. Defaults.Concat(restrictsPeers ? [PeerRestriction] : []).ExceptBy(Lines(text).Select(NameOf), NameOf),
    ]);

    /// <summary>Gives the settings this member's name and address. Further URLs of an administrator stay.</summary>
    public static string Readdress(string text, HostRoles host)
    {
        var advertised = Lines(text).LastOrDefault(line => NameOf(line) == "ETCD_INITIAL_ADVERTISE_PEER_URLS")?.Split('=', 2)[^1];
        var (old, own) = (Uri.TryCreate(advertised?.Trim('"', '\'', ' '), UriKind.Absolute, out var url) ? url.Host : null,
            host.EtcdMembers[host.Name].Host);
        return HostTexts.Lines([.. Lines(text).Select(line => NameOf(line) switch
        {
            "ETCD_NAME" => $"ETCD_NAME={host.Name}",
            [.., '_', 'U', 'R', 'L', 'S'] => line.Replace($"//{old}:", $"//{own}:", StringComparison.Ordinal),
            _ => line,
        })]);
    }

    /// <summary>Sets the options that etcd reads when it starts without data.</summary>
    public static string WithInitialCluster(string text, string members, bool exists)
    {
        string[] settings = [$"ETCD_INITIAL_CLUSTER={members}", $"ETCD_INITIAL_CLUSTER_STATE={(exists ? "existing" : "new")}"];
        return HostTexts.Lines([.. Lines(text).Where(line => !settings.Select(NameOf).Contains(NameOf(line))), .. settings]);
    }

    private static string[] Lines(string text) => text.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n');

    private static string NameOf(string line) => line.Split('=')[0].Trim();
}

namespace PgCluster.Engine.Configuration;

/// <summary>
/// Mutual TLS between agents, proxies, cmdlets and the command line: all three files, or none and then plain text on loopback only.
/// </summary>
internal sealed record TlsConfig
{
    /// <summary>PEM file with the CA that signs both sides.</summary>
    public string CaFile { get; init; } = "";

    /// <summary>PEM file with this process's certificate.</summary>
    public string CertFile { get; init; } = "";

    /// <summary>PEM file with the key of <see cref="CertFile"/>.</summary>
    public string KeyFile { get; init; } = "";

    /// <summary>
    /// The certificate names that may change the cluster, besides its hosts. If empty, every certificate of the CA has all privileges.
    /// </summary>
    public ConfigList<string> Operators { get; init; } = [];

    /// <summary>Those of <see cref="Operators"/> who may force a failover that can lose acknowledged commits.</summary>
    public ConfigList<string> DataLossOperators { get; init; } = [];

    /// <summary>False gives the host of every pooler the privileges of a node.</summary>
    public bool LimitProxies { get; init; }

    /// <summary>True when the files are set. Listeners and calls then require mutual TLS.</summary>
    public bool Enabled => CaFile.Length > 0;
}

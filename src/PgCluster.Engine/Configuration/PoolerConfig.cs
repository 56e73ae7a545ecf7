namespace PgCluster.Engine.Configuration;

/// <summary>One PgBouncer and its controller.</summary>
internal sealed record PoolerConfig
{
    public required string Name { get; init; }

    /// <summary>Host name or address its clients use.</summary>
    public required string Host { get; init; }

    /// <summary>TCP port its clients use.</summary>
    public int Port { get; init; } = 6432;

    /// <summary>The node on the same host; empty on an application host.</summary>
    public string Node { get; init; } = "";

    /// <summary>The name of its host: that of its node, or its own on an application host.</summary>
    public string HostName => Node.Length > 0 ? Node : Name;

    /// <summary>The site of a pooler on an application host; empty for none.</summary>
    public string Site { get; init; } = "";

    /// <summary>The address of its controller. Loading defaults it to the agent of <see cref="Node"/>.</summary>
    public required HostPort Keeper { get; init; }

    /// <summary>Where its proxy serves /metrics; null for nowhere.</summary>
    public HostPort? Http { get; init; }

    /// <summary>Where the proxy of a pooler without a node answers load balancers, without TLS; null for nowhere.</summary>
    public HostPort? Status { get; init; }

    /// <summary>Role of the admin console; one of PgBouncer's admin_users.</summary>
    public string User { get; init; } = "pgbouncer";

    /// <summary>File with the password of <see cref="User"/>; empty for none.</summary>
    public string PasswordFile { get; init; } = "";

    /// <summary>PEM file with the CA of its certificate, for a console over TCP; empty to skip verification.</summary>
    public string CaFile { get; init; } = "";

    /// <summary>Database name of the admin console.</summary>
    public string Database { get; init; } = "pgbouncer";

    /// <summary>Directory of PgBouncer's Unix socket; empty to use <see cref="Host"/> and <see cref="Port"/>.</summary>
    public string SocketDirectory { get; init; } = "";

    /// <summary>PgBouncer's configuration, written from <see cref="TemplateFile"/>.</summary>
    public string ConfigFile { get; init; } = "/etc/pgbouncer/pgbouncer.ini";

    /// <summary>What <see cref="ConfigFile"/> is rendered from.</summary>
    public string TemplateFile { get; init; } = "/etc/pgbouncer/pgbouncer.ini.template";
}

/// <summary>How a proxy tracks the primary.</summary>
internal sealed record ProxyConfig
{
    /// <summary>The interval between reads of the primary's key, in addition to the watch.</summary>
    public TimeSpan PollInterval { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>Timeout of one such read.</summary>
    public TimeSpan GetTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Time before a failed re-pointing is tried again, unless a newer primary comes first.</summary>
    public TimeSpan RetryInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Timeout of one attempt to repoint PgBouncer.</summary>
    public TimeSpan PoolerTimeout { get; init; } = TimeSpan.FromSeconds(5);
}

using System.Globalization;
using System.Net;

namespace PgCluster.Engine.Poolers;

/// <summary>Generates the PgBouncer template of a production host.</summary>
internal static class ProductionTemplate
{
    /// <summary>max_client_conn. PgBouncer's service needs a higher limit of open files.</summary>
    public const int MaxClients = 5000;

    /// <summary>The first line of the template, and so of every file that is generated from it.</summary>
    public const string Heading =
        "; The proxy generates PgBouncer's configuration from the template. Edit the template, not the generated file.";

    /// <summary>In PgBouncer's rules, the roles of <see cref="AuthFile"/>. PgBouncer reads the first name of each line.</summary>
    public const string ListedRoles = "@userlist.txt";

    /// <summary>The check ClientErrors reads this file. It is that of Debian's package, so logrotate covers it.</summary>
    public const string LogFileSetting = "logfile = /var/log/postgresql/pgbouncer.log";

    // A name has at most 63 characters, with its suffix.
    private const int LongestReadDatabase = 60;

    /// <summary>The auth_file that the template names: userlist.txt in the directory of poolers.config_file.</summary>
    public static string AuthFile(PoolerConfig pooler) => BesideConfig(pooler, "userlist.txt");

    /// <summary>The auth_hba_file that the template names: pg_hba.conf in the directory of poolers.config_file.</summary>
    public static string HbaFile(PoolerConfig pooler) => BesideConfig(pooler, "pg_hba.conf");

    /// <summary>The file that a template includes so that its pooler follows the roles and access rules of the primary.</summary>
    public static string LoginsFile(PoolerConfig pooler) => pooler.ConfigFile + ".logins";

    /// <param name="config">The configuration as loaded on the pooler's host, so that its paths are absolute.</param>
    /// <param name="pooler">One of its poolers.</param>
    /// <param name="version">
    /// The installed PgBouncer's version, for example 1.18.0. PgBouncer does not start with an unknown setting.
    /// </param>
    /// <param name="followsServer">False if an administrator maintains the databases, the user list and the rules.</param>
    /// <param name="hasReader">False for a cluster that was created without the read-only entry, which could hide a database.</param>
    /// <exception cref="PgClusterException">
    /// <see cref="Reason.InvalidConfiguration"/>: PgBouncer cannot serve postgres.database.
    /// </exception>
    public static string Text(ClusterConfig config, PoolerConfig pooler, string version, bool followsServer = true, bool hasReader =
        true) =>
        string.Join('\n', Lines(config, pooler, version, followsServer, hasReader)) + "\n";

    /// <summary>
    /// The configuration that PgBouncer runs with until the proxy knows the primary; it points to the first node. Without any database,
    /// the controller could not see that nothing is paused, and PgBouncer would log its RESUME as an error.
    /// </summary>
    /// <inheritdoc cref="Text"/>
    public static string FirstConfig(ClusterConfig config, PoolerConfig pooler, string version, bool followsServer = true) =>
        Text(config, pooler, version, followsServer, hasReader: false)
        .Replace("{{.Host}}", config.Nodes[0].Host, StringComparison.Ordinal)
        .Replace("{{.Port}}", config.Nodes[0].Port.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)
        .Replace("{{.Database}}", config.Postgres.Database, StringComparison.Ordinal);

    /// <summary>A line that the templates of version 0.2.0 lack. It makes no client present a certificate.</summary>
    public static string ClientCa(ClusterConfig config) => $"client_tls_ca_file = {config.Presented.CaFile}";

    public static string ClientCertificate(ClusterConfig config) => $"client_tls_cert_file = {config.Presented.CertFile}";

    public static string ClientKey(ClusterConfig config) => $"client_tls_key_file = {config.Presented.KeyFile}";

    public static string[] ServerVerification(ClusterConfig config) =>
        [$"server_tls_sslmode = {config.ServerSslMode}", $"server_tls_ca_file = {config.ServerCaFile}"];

    /// <summary>The settings that do not depend on the host.</summary>
    /// <inheritdoc cref="Text"/>
    public static string[] Pooling(ClusterConfig config, string version) =>
    [
        .. If(KeepsPreparedStatements(version), "max_prepared_statements = 200"),
        .. If(PoolerSetup.IsAtLeast(version, 1, 25), "query_wait_notify = 0"),
        .. NewClusterDefaults.PgBouncer(config),
    ];

    /// <summary>True from PgBouncer 1.21 on, which can keep prepared statements in a transaction pool.</summary>
    public static bool KeepsPreparedStatements(string version) => PoolerSetup.IsAtLeast(version, 1, 21);

    private static string[] Lines(ClusterConfig config, PoolerConfig pooler, string version, bool followsServer, bool hasReader) =>
    [
        Heading,
        "[databases]",
        "; With connect_query, PostgreSQL terminates the sessions of this pooler if its host is lost.",
        DatabaseKey(config.Postgres.Database) + " = host={{.Host}} port={{.Port}} dbname={{.Database}}"
            + NewClusterDefaults.ConnectQuery(config),
        .. If(
            followsServer && hasReader && config.Postgres.Database.Length <= LongestReadDatabase,
            "; Follows a healthy standby, or the primary if there is none.",
            config.Postgres.Database + "_ro = host={{.ReadHost}} port={{.ReadPort}} dbname={{.Database}}"
                + NewClusterDefaults.ConnectQuery(config)),
        .. If(followsServer, "* = host={{.Host}} port={{.Port}}" + NewClusterDefaults.ConnectQuery(config)),
        "",
        "[pgbouncer]",
        $"listen_addr = {(IPAddress.TryParse(pooler.Host, out var address) && IPAddress.IsLoopback(address) ? pooler.Host : "*")}",
        Setting("listen_port", pooler.Port),
        .. If(pooler.SocketDirectory.Length > 0, $"unix_socket_dir = {pooler.SocketDirectory}"),
        LogFileSetting,
        "",
        .. If(
            followsServer,
            "; The proxy generates the roles, the access rules and max_db_connections from the primary.",
            $"%include {LoginsFile(pooler)}",
            "; Forget a mistyped database soon, because it would block a database move.",
            "autodb_idle_timeout = 60"),
        .. If(
            !followsServer,
            "; Each role needs a line in auth_file. With auth_query, logins would wait during a pause and time out.",
            "auth_type = hba",
            $"auth_hba_file = {HbaFile(pooler)}",
            $"auth_file = {AuthFile(pooler)}"),
        $"admin_users = {pooler.User}",
        .. If(
            config.Presented.CertFile.Length > 0,
            "client_tls_sslmode = require",
            "; Without a CA file, every RELOAD loads the system's CAs while the clients of a failover wait.",
            ClientCa(config),
            ClientCertificate(config),
            ClientKey(config)),
        .. If(config.ServerCaFile.Length > 0, ServerVerification(config)),
        "",
        Setting("max_client_conn", MaxClients),
        .. Pooling(config, version),
    ];

    // PgBouncer 1.18 has no way to quote a key.
    private static string DatabaseKey(string name) =>
        name != PoolerDatabase.ConsoleName && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '.' or '-')
            ? name
            : throw new PgClusterException(
                Reason.InvalidConfiguration,
                $"PgBouncer cannot serve a database named {TomlText.Quote(name)}; "
                + "set postgres.database to a name of letters, digits and _ . - other than pgbouncer") { Target = name };

    private static string BesideConfig(PoolerConfig pooler, string name) =>
        pooler.ConfigFile[..(pooler.ConfigFile.LastIndexOf('/') + 1)] + name;

    private static string[] If(bool condition, params string[] lines) => condition ? lines : [];

    private static string Setting(string name, long value) => string.Create(CultureInfo.InvariantCulture, $"{name} = {value}");
}

using System.Text.Json.Serialization;
using PgCluster.Engine.Access;

namespace PgCluster.Hosts;

/// <summary>
/// An <i>order</i>: one request that the workstation sends to a host over ssh, as JSON. <see cref="HostOrders"/> runs it there. Each task
/// uses only some of the properties. Both sides run the same version of PgCluster, so the format is not a contract.
/// </summary>
/// <param name="Config">The text of cluster.toml; null for the host's own file.</param>
internal sealed record HostOrder(HostTask Task, string Name, string? Config)
{
    /// <summary>True for a dry run. The host returns its checks and planned changes, and changes nothing.</summary>
    public bool IsPreview { get; init; }

    /// <summary>The files of the cluster directory. One that is not listed stays as it is.</summary>
    public IReadOnlyList<FileCopy> Files { get; init; } = [];

    /// <summary>The result of <see cref="HostTask.Read"/> on another host, for the files that a new host lacks.</summary>
    public IReadOnlyList<FileCopy> Inherited { get; init; } = [];

    /// <summary>The directories that a new node needs for its base backup.</summary>
    public IReadOnlyList<string> Directories { get; init; } = [];

    /// <summary>
    /// True if the host is being set up for a new cluster. For an order that starts etcd, it means that all members start without data.
    /// </summary>
    public bool IsNewCluster { get; init; }

    /// <summary>True if the other hosts have admitted the host at the address in <see cref="Config"/>, which may be a new one.</summary>
    public bool IsAdmitted { get; init; }

    /// <summary>
    /// True if the proxy should generate PgBouncer's user list and access rules from the primary. A pooler whose files an administrator has
    /// edited keeps its own.
    /// </summary>
    public bool FollowsLogins { get; init; }

    /// <summary>True while an operator works on the host, and may have stopped its services.</summary>
    public bool KeepsStopped { get; init; }

    /// <summary>
    /// True if etcd's peer port should accept only certificates for <see cref="EtcdSettings.MemberSubject"/>. All members must have such a
    /// certificate first.
    /// </summary>
    public bool RestrictsPeers { get; init; }

    /// <summary>True to restart etcd even if that interrupts its quorum.</summary>
    public bool IsUrgent { get; init; }

    /// <summary>For <see cref="HostTask.JoinEtcd"/>, the members in the form of etcd's --initial-cluster.</summary>
    public string InitialCluster { get; init; } = "";

    /// <summary>The <see cref="EtcdIdentity"/> that a workstation has chosen for the members of a new etcd.</summary>
    public string? EtcdToken { get; init; }

    /// <summary>The major version that a node must be able to run. Its data may have another one.</summary>
    public int? PostgresVersion { get; init; }

    public long? PostgresUserId { get; init; }

    /// <summary>The locales and extension packages that a node must have.</summary>
    public DatabaseNeeds Needs { get; init; } = DatabaseNeeds.None;

    /// <summary>The revisions of the cluster directory, oldest first; empty for an order that does not depend on it.</summary>
    public IReadOnlyList<string> Revisions { get; init; } = [];

    /// <summary>The host to admit or to forget.</summary>
    public string Subject { get; init; } = "";

    /// <summary>
    /// The existing node that serves as the pattern. For Admit and Forget, its rules in pg_hba.conf are the pattern for those of
    /// <see cref="Subject"/>. For Configure, it is the source of <see cref="Inherited"/>.
    /// </summary>
    public string Model { get; init; } = "";

    /// <summary>Passwords by SQL role.</summary>
    public Dictionary<string, string> Passwords { get; init; } = [];

    public bool RemovesData { get; init; }

    /// <summary>True to uninstall from a node whose server still belongs to another manager, and keeps running.</summary>
    public bool KeepsServer { get; init; }

    /// <summary>True to keep the files that a kept data directory refers to.</summary>
    public bool KeepsSecrets { get; init; }

    /// <summary>The content that this order gives a file; null if it does not have that file.</summary>
    public string? FindContent(string path)
    {
        if (Files.FirstOrDefault(file => file.Path == path) is { } copy)
        {
            return copy.Content;
        }

        return path == HostTexts.ConfigFile ? Config : null;
    }
}

/// <summary>What an order asks for. <see cref="HostOrders"/> maps each task to the class that plans it.</summary>
internal enum HostTask
{
    /// <summary>Installs the user, the packages and the locales.</summary>
    Install,

    /// <summary>Writes the files of the cluster directory, and starts or reloads the services.</summary>
    Configure,

    /// <summary>Writes only the order's files, and reloads PostgreSQL and PgBouncer.</summary>
    Credentials,

    /// <summary>Returns the files that another host or a new cluster directory inherits.</summary>
    Read,

    /// <summary>Starts etcd without data, as a new member.</summary>
    JoinEtcd,

    /// <summary>Restarts etcd if its settings or its CA have changed.</summary>
    RestartEtcd,

    /// <summary>Restarts etcd as the only member.</summary>
    RebuildEtcd,

    /// <summary>Returns the agent's copy of etcd's keys.</summary>
    ReadStoreCopy,

    /// <summary>Restarts the daemons with the etcd that a forced move has built.</summary>
    UseNewEtcd,

    /// <summary>Gives an existing server the agents' role and the cluster's access rules.</summary>
    Adopt,

    /// <summary>Creates the application's role as the owner of the database.</summary>
    CreateApplication,

    /// <summary>Creates the probe's role.</summary>
    CreateProbe,

    /// <summary>Adds the rules for the order's subject to pg_hba.conf.</summary>
    Admit,

    /// <summary>Removes the rules for the order's subject from pg_hba.conf.</summary>
    Forget,

    /// <summary>Changes the passwords of the order's roles, and writes the password file.</summary>
    ChangePasswords,

    /// <summary>Stops the daemons, PostgreSQL and PgBouncer.</summary>
    Stop,

    /// <summary>Stops all services, and deletes PgCluster's files.</summary>
    Uninstall,

    /// <summary>Records that this site is replacing the other, which keeps the other from starting.</summary>
    BeginReplacement,

    /// <summary>Removes the record of <see cref="BeginReplacement"/>.</summary>
    EndReplacement,
}

/// <param name="Path">The path on the host. That of a directory ends with a slash.</param>
internal sealed record FileCopy(string Path, string Content, bool IsSecret);

/// <param name="Changes">The applied changes or, in a preview, the planned ones.</param>
internal sealed record HostResult(
    IReadOnlyList<PreflightCheck> Checks, IReadOnlyList<string> Changes, IReadOnlyList<FileCopy> Files, bool InstallsPackages);

[JsonSerializable(typeof(HostOrder[]))]
[JsonSerializable(typeof(HostResult[]))]
internal sealed partial class HostJson : JsonSerializerContext;

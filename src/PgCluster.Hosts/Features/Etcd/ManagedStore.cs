using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Adapters.Etcd;
using PgCluster.Engine.Features.Backups;
using PgCluster.Engine.Features.Sites;
using PgCluster.Engine.Operations;

namespace PgCluster.Hosts;

/// <summary>Makes the members and users of etcd match the cluster directory.</summary>
internal sealed class ManagedStore(ClusterFolder folder, HostFleet fleet, TimeProvider time)
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(1);

    public ExternalStore External { get; } = new(folder, time);

    public bool IsExternal => !folder.Config.Ownership.OwnsEtcd;

    /// <summary>The declared members; none if etcd runs elsewhere.</summary>
    public IReadOnlyDictionary<string, Uri> Members => EtcdPlacement.Current(folder.Config);

    /// <summary>False if the users of etcd are an administrator's.</summary>
    public bool ManagesUsers => Members.Count > 0 && folder.Config.Etcd.User.Length == 0;

    /// <summary>
    /// Connects as etcd's root. A directory of version 0.2.0 has no certificate for root, and uses the operator's instead. That is enough,
    /// because its etcd has no roles.
    /// </summary>
    public EtcdAdministration Open()
    {
        var root = folder.Authorities.RootFolder;
        var certificates = File.Exists(Path.Combine(root, "host.pem")) ? root : folder.In("etcd");
        return new(folder.Config, certificates, time);
    }

    public async Task<bool> HasMembersAsync(IReadOnlyDictionary<string, Uri> wanted, CancellationToken cancellationToken)
    {
        if (wanted.Count == 0)
        {
            return true;
        }

        using var etcd = Open();
        return EtcdMembership.AreEqual(await etcd.ListAsync(cancellationToken), wanted, folder.Config.Etcd.PeerPort);
    }

    /// <summary>The declared members that are not part of a quorum.</summary>
    public async Task<IReadOnlyList<string>> UnhealthyAsync(CancellationToken cancellationToken)
    {
        if (Members.Count == 0)
        {
            return [];
        }

        using var etcd = Open();
        return [.. Members.Keys.Except(await etcd.HealthyAsync(Members, cancellationToken))];
    }

    /// <summary>Gives etcd the wanted members. The configuration file gets the new endpoints only after they work.</summary>
    public async Task ChangeMembersAsync(
        IReadOnlyDictionary<string, Uri> wanted, IReadOnlyCollection<string> emptied, CancellationToken cancellationToken)
    {
        // The connection must use the present endpoints, so it is opened before the document changes. The first renewal makes sure that its
        // certificate is valid. The second issues the certificates of the hosts that become members.
        folder.RenewCertificates();
        using var etcd = Open();
        folder.Document = folder.Document.WithEtcd(wanted);
        folder.RenewCertificates();
        await new EtcdMembership(etcd, wanted, folder.Config.Etcd.PeerPort, JoinAsync, time).ApplyAsync(emptied, cancellationToken);
        folder.Save();

        Task JoinAsync(string host, string members) =>
            StartAsync(fleet.Order(HostTask.JoinEtcd, host) with { InitialCluster = members }, cancellationToken);
    }

    /// <summary>Runs an order for etcd on a host that may lack its package or certificates.</summary>
    public Task StartAsync(HostOrder order, CancellationToken cancellationToken) => fleet[order.Name].RunAsync(
        [fleet.Order(HostTask.Install, order.Name), fleet.Order(HostTask.Credentials, order.Name), order], cancellationToken);

    /// <inheritdoc cref="EtcdUsers.AreOursAsync"/>
    public async Task<bool> HasOurUsersAsync(CancellationToken cancellationToken)
    {
        using var etcd = Open();
        return await new EtcdUsers(etcd, folder.Config.Etcd.Namespace, cancellationToken).AreOursAsync();
    }

    /// <summary>The users whose role is not the declared one.</summary>
    public async Task<IReadOnlyList<string>> OutdatedUsersAsync(CancellationToken cancellationToken)
    {
        using var etcd = Open();
        return await new EtcdUsers(etcd, folder.Config.Etcd.Namespace, cancellationToken)
            .PlanAsync(StoreAccess.Users(folder.Config, folder.Readers));
    }

    /// <inheritdoc cref="EtcdUsers.ApplyAsync"/>
    public async Task UpdateUsersAsync(bool enforces, CancellationToken cancellationToken)
    {
        if (!ManagesUsers)
        {
            return;
        }

        // etcd may have started only just now, so an error is retried.
        await time.UntilAsync(StartTimeout, async () =>
        {
            using var etcd = Open();
            var users = new EtcdUsers(etcd, folder.Config.Etcd.Namespace, cancellationToken);
            await users.PlanAsync(StoreAccess.Users(folder.Config, folder.Readers));
            await users.ApplyAsync(enforces);
            return null;
        }, cancellationToken);
    }

    public Task<bool> AreRolesEnforcedAsync(CancellationToken cancellationToken) =>
        UseAsync(store => EtcdRolesCheck.AreEnforcedAsync(store.Client, cancellationToken));

    public Task<ClusterState> ReadStateAsync(CancellationToken cancellationToken) =>
        UseAsync(store => ClusterState.ReadAsync(store, folder.Config, cancellationToken));

    public Task<string?> ReadRevisionAsync(CancellationToken cancellationToken) =>
        UseAsync(async store => (await store.GetAsync(StoreKeys.DirectoryRevision, cancellationToken))?.Value);

    /// <summary>
    /// Records the directory's revision in etcd. The hosts' records are not enough, because some changes, such as a new reader, reach no
    /// host. It is skipped if etcd is unavailable.
    /// </summary>
    public Task RecordRevisionAsync() => ClusterConnection.OrNullAsync(UseAsync(store => store.CommitAsync(
        [], [new StoreOperation.Put(StoreKeys.DirectoryRevision, folder.Revisions.All[^1])], CancellationToken.None)));

    public Task PutAsync(string key, string value, CancellationToken cancellationToken) =>
        UseAsync(store => store.CommitAsync([], [new StoreOperation.Put(key, value)], cancellationToken));

    public Task LoadAsync(StoreCopy copy, string lostSite, CancellationToken cancellationToken) => UseAsync(async store =>
    {
        await copy.LoadAsync(store, lostSite, cancellationToken);
        return copy;
    });

    public Task<bool> HasBackupAsync(CancellationToken cancellationToken) =>
        UseAsync(async store => (await BackupRecords.ReadAsync(store, cancellationToken)).Status?.Newest is not null);

    /// <summary>Null if the cluster lock is free, or if etcd is unavailable, so that no operation can use the lock.</summary>
    public async Task<PreflightCheck?> CheckLockAsync(CancellationToken cancellationToken)
    {
        var prefix = new StoreKeys(folder.Config.Etcd.PrimaryKey).Lock;
        return await ClusterConnection.OrNullAsync(UseAsync(store => store.GetLockAsync(prefix, cancellationToken))) is { } held
            ? CommonChecks.LockHeld(held.Holder)
            : null;
    }

    public async Task<bool> HasKeyAsync(string key, CancellationToken cancellationToken) =>
        // ListAsync removes the prefix from each key. With the whole key as the prefix, the key itself becomes "".
        (await ListAsync(key, cancellationToken)).Contains("");

    public Task<RestoreRecord?> ReadRestoreAsync(CancellationToken cancellationToken) =>
        UseAsync(async store => RestoreRecord.FromJson((await store.GetAsync(StoreKeys.Restore, cancellationToken))?.Value));

    /// <summary>The names below a prefix.</summary>
    public Task<string[]> ListAsync(string prefix, CancellationToken cancellationToken) =>
        UseAsync(async store => (await store.ListAsync(prefix, cancellationToken)).Entries.Select(e => e.Key[prefix.Length..]).ToArray());

    /// <summary>The configuration with the nodes that etcd records.</summary>
    public Task<ClusterConfig> ReadMembershipAsync(CancellationToken cancellationToken) =>
        UseAsync(async store => MemberOverlay.Apply(folder.Config, await Engine.Cluster.Members.ReadAsync(store, cancellationToken)));

    private async Task<T> UseAsync<T>(Func<EtcdStore, Task<T>> call)
    {
        using var login = new StoreLogin(folder);
        await using var store = new EtcdStore(login.Options, time, NullLogger.Instance);
        return await call(store);
    }
}

using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using PgCluster.Adapters.Etcd;

namespace PgCluster.Hosts;

/// <summary>Checks an etcd that PgCluster does not own. It touches only the keys below etcd.namespace, which are the cluster's.</summary>
internal sealed class ExternalStore(ClusterFolder folder, TimeProvider time)
{
    public const string CheckName = "ExternalStore";

    // The key of every cluster that has been initialized or released. A transaction names it without changing it.
    private const string AnyKey = StoreKeys.Cluster;

    // etcd accepts 128 operations in a transaction.
    private const int KeysPerDeletion = 100;

    public static (string Option, string File)[] FilesOf(EtcdConfig etcd) =>
    [
        ("etcd.ca_file", etcd.CaFile), ("etcd.cert_file", etcd.CertFile), ("etcd.key_file", etcd.KeyFile),
        ("etcd.password_file", etcd.PasswordFile),
    ];

    /// <summary>Refuses a host that reaches no member. Its survey must include <see cref="HostScripts.SurveyStore"/>.</summary>
    public static PreflightCheck? FindUnreachable(HostSurvey host, EtcdConfig etcd)
    {
        var closed = host.ClosedEndpoints.ToList();
        if (closed.Count == 0)
        {
            return null;
        }

        var status = closed.Count < etcd.Endpoints.Count ? CheckStatus.Warning : CheckStatus.Failed;
        return new(CheckName, status, $"{host.Name} cannot connect to etcd at {string.Join(", ", closed)}",
            "correct etcd.endpoints, or open that port for the host", Reason.StoreUnavailable);
    }

    /// <summary>Checks that etcd can serve a cluster that it does not know yet.</summary>
    /// <param name="isContinued">True if an earlier run may have written keys.</param>
    public async Task<IReadOnlyList<PreflightCheck>> CheckNewAsync(bool isContinued, CancellationToken cancellationToken)
    {
        var space = folder.Config.Etcd.Namespace;
        if (await FindRefusalAsync(space, cancellationToken) is { } refusal)
        {
            return [refusal];
        }

        var first = await UseAsync(space, store => store.ListSurplusAsync("/", keep: 0, cancellationToken));
        if (first.Count > 0 && !isContinued)
        {
            return
            [
                new(CheckName, CheckStatus.Failed, $"etcd already has keys below {space}/, such as {space}{first[0]}",
                    "choose another cluster.name or etcd.namespace; if they are left from a removed cluster, delete them with etcdctl",
                    Reason.ForeignServer),
            ];
        }

        return [await UseAsync(space, store => CheckCompactionAsync(store, cancellationToken))];
    }

    /// <summary>Null if etcd has a quorum, and lets this login write below a prefix.</summary>
    public async Task<PreflightCheck?> FindRefusalAsync(string space, CancellationToken cancellationToken)
    {
        try
        {
            // etcd checks the permissions of a transaction before its conditions. These two conditions never both hold.
            StoreCondition[] never = [new StoreCondition.Absent(AnyKey), new StoreCondition.CreateRevisionIs(AnyKey, long.MaxValue)];
            await UseAsync(space, store => store.CommitAsync(never, [new StoreOperation.Put(AnyKey, "")], cancellationToken));
            return null;
        }
        catch (PgClusterException e)
        {
            var remedy = e.Reason == Reason.AccessDenied
                ? $"give that login readwrite on the prefix {space}/, or correct the login or etcd.namespace"
                : "correct [etcd], and let this machine connect to etcd; if etcd is down, repair it with its own tools";
            return new(CheckName, CheckStatus.Failed, $"could not use the external etcd: {e.Message}", remedy, e.Reason);
        }
    }

    /// <summary>The keys below a namespace, without those of a PgCluster or Patroni cluster whose own prefix is inside it.</summary>
    public static IEnumerable<string> OwnKeys(IReadOnlyList<string> keys)
    {
        var others = keys.Where(key => key.Split('/') is [_, _, .., "cluster" or "initialize"])
            .Select(key => key[..(key.LastIndexOf('/') + 1)]).ToList();
        return keys.Where(key => !others.Exists(prefix => key.StartsWith(prefix, StringComparison.Ordinal)));
    }

    /// <summary>Deletes the keys of a cluster whose agents have stopped.</summary>
    public Task DeleteKeysAsync(CancellationToken cancellationToken) => UseAsync(folder.Config.Etcd.Namespace, async store =>
    {
        var keys = OwnKeys([.. (await store.ListAsync("/", cancellationToken)).Entries.Select(entry => entry.Key)]);
        foreach (var part in keys.Chunk(KeysPerDeletion))
        {
            await store.CommitAsync([], [.. part.Select(key => new StoreOperation.Delete(key))], cancellationToken);
        }

        return store;
    });

    /// <summary>A full etcd would also stop its other users. Only an etcd that was compacted has lost its first revision.</summary>
    private async Task<PreflightCheck> CheckCompactionAsync(EtcdStore store, CancellationToken cancellationToken)
    {
        var key = ByteString.CopyFromUtf8(folder.Config.Etcd.Namespace + AnyKey);
        try
        {
            await store.Client.ReadAsync(new() { Key = key, Revision = 1, CountOnly = true }, store.Client.StartBudget(cancellationToken));
            return new(CheckName, CheckStatus.Warning, "this etcd has never been compacted, and the agents' writes would fill it in weeks",
                "make sure that every member runs with --auto-compaction-retention=1h");
        }
        catch (PgClusterException e) when (e.InnerException is RpcException { StatusCode: StatusCode.OutOfRange })
        {
            return new(CheckName, CheckStatus.Passed, "etcd admits this cluster, and is being compacted");
        }
    }

    private async Task<T> UseAsync<T>(string space, Func<EtcdStore, Task<T>> call)
    {
        using var login = new StoreLogin(folder, space);
        await using var store = new EtcdStore(login.Options, time, NullLogger.Instance);
        return await call(store);
    }
}

using PgCluster.Adapters.Etcd;

namespace PgCluster.Hosts;

/// <summary>
/// The options with which the workstation connects to etcd. A plan must not change the cluster directory, so the files of an external etcd
/// that are still drafts are written to a private temporary folder.
/// </summary>
internal sealed class StoreLogin : IDisposable
{
    // Longer than the agents' timeout. The first connections of a process are slow, and no lease depends on these calls.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    private readonly ClusterFolder _folder;
    private DirectoryInfo? _temporary;

    /// <param name="space">The value of etcd.namespace to use; null for that of the directory.</param>
    public StoreLogin(ClusterFolder folder, string? space = null)
    {
        _folder = folder;
        var etcd = folder.Config.Etcd;
        var readable = etcd with
        {
            Namespace = space ?? etcd.Namespace,
            CaFile = Readable(etcd.CaFile),
            CertFile = Readable(etcd.CertFile),
            KeyFile = Readable(etcd.KeyFile),
            PasswordFile = Readable(etcd.PasswordFile),
        };
        Options = StoreOptions.From(folder.Config with { Etcd = readable }) with { Timeout = Timeout };
    }

    public EtcdOptions Options { get; }

    public void Dispose() => _temporary?.Delete(recursive: true);

    private string Readable(string file)
    {
        if (file.Length == 0 || _folder.Read(file) == PrivateFiles.Read(file))
        {
            return file;
        }

        _temporary ??= Directory.CreateTempSubdirectory("pgcluster-");
        var copy = Path.Combine(_temporary.FullName, Path.GetRandomFileName());
        PrivateFiles.Write(copy, _folder.Read(file));
        return copy;
    }
}

using System.Security.Cryptography;
using PgCluster.Adapters.Grpc;

namespace PgCluster.Adapters.Certificates;

/// <summary>
/// What is made of certificate files, and made anew when a connection finds them changed. Only the first time are files that cannot be used
/// an error.
/// </summary>
internal sealed class Renewable<T>(GrpcTlsOptions files, Func<GrpcTlsOptions, T> load)
{
    private readonly Lock _gate = new();
    private string _seen = Fingerprint(files);
    private T _loaded = load(files);

    public T Current()
    {
        lock (_gate)
        {
            try
            {
                if (Fingerprint(files) is var now && now != _seen)
                {
                    (_loaded, _seen) = (load(files), now);
                }
            }
            catch (PgClusterException)
            {
                // Between a new certificate and its key, the old pair goes on. Test-PgCluster names files that stay so.
            }

            return _loaded;
        }
    }

    // By content: cp -p keeps a file's time, and a link may be turned to another file.
    private static string Fingerprint(GrpcTlsOptions files)
    {
        try
        {
            return string.Concat(new[] { files.CaFile, files.CertFile, files.KeyFile }.OfType<string>()
                .Select(file => Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return "";
        }
    }
}

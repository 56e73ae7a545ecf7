using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PgCluster.Adapters.Certificates;

/// <summary>
/// Certificates whose private key is in Windows's key store: SChannel refuses a key that exists only in memory. Each import writes a
/// file that is deleted only when the certificate is disposed, so a key is imported once, and disposed when the process exits.
/// </summary>
internal sealed class StoredKeys : IDisposable
{
    private static readonly Lazy<StoredKeys> _process = new(() =>
    {
        var keys = new StoredKeys();
        AppDomain.CurrentDomain.ProcessExit += (_, _) => keys.Dispose();
        return keys;
    });

    private readonly Lock _gate = new();
    private readonly Dictionary<string, X509Certificate2> _imported = [];

    public static StoredKeys OfProcess => _process.Value;

    /// <summary>The same certificate with its key in the store. The caller must not dispose it.</summary>
    /// <exception cref="CryptographicException">Neither the user's store nor the machine's takes the key.</exception>
    public X509Certificate2 Import(X509Certificate2 inMemory)
    {
        lock (_gate)
        {
            var name = inMemory.GetCertHashString(HashAlgorithmName.SHA256);
            return _imported.GetValueOrDefault(name) ?? (_imported[name] = Load(inMemory.Export(X509ContentType.Pkcs12)));
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            foreach (var certificate in _imported.Values)
            {
                certificate.Dispose();
            }

            _imported.Clear();
        }
    }

    private static X509Certificate2 Load(byte[] pkcs12)
    {
        try
        {
            return X509CertificateLoader.LoadPkcs12(pkcs12, null);
        }
        catch (CryptographicException)
        {
            // A service or a remoting session may have no user profile, and so no user's store.
            return X509CertificateLoader.LoadPkcs12(pkcs12, null, X509KeyStorageFlags.MachineKeySet);
        }
    }
}

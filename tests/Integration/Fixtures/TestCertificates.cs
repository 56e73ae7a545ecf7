using System.Net;
using PgCluster.Adapters.Certificates;
using PgCluster.Adapters.Grpc;
using PgCluster.Adapters.Process;

namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>A certificate authority of its own, with a certificate for servers on loopback and one for clients, as PEM files.</summary>
public sealed class TestCertificates : IDisposable
{
    private readonly string _directory;

    /// <summary>Makes the authority and both certificates.</summary>
    /// <param name="hosts">Addresses the server's certificate is for, beside localhost.</param>
    public TestCertificates(params IPAddress[] hosts)
    {
        _directory = Directory.CreateTempSubdirectory("pgcluster-ca-").FullName;
        using var authority = new CertificateAuthority(TimeProvider.System, "test authority");
        File.WriteAllText(CaFile, authority.Certificate);
        Issue(authority, "server", "pg01", hosts);
        Issue(authority, "client", "client", []);
        Issue(authority, "scraper", "scraper", []);
        Issue(authority, "reader", "reader", []);
    }

    /// <summary>What a client of this authority connects with.</summary>
    internal GrpcTlsOptions Client => new(CaFile, PathOf("client.crt"), PathOf("client.key"));

    /// <summary>What a client that only reads connects with: another name of the same authority.</summary>
    internal GrpcTlsOptions Scraper => new(CaFile, PathOf("scraper.crt"), PathOf("scraper.key"));

    internal GrpcTlsOptions Reader => new(CaFile, PathOf("reader.crt"), PathOf("reader.key"));

    /// <summary>What a server of this authority listens with: that of a node.</summary>
    internal GrpcTlsOptions Server => new(CaFile, PathOf("server.crt"), PathOf("server.key"));

    /// <summary>What a client without a certificate connects with.</summary>
    internal GrpcTlsOptions WithoutCertificate => new(CaFile, null, null);

    public string CaFile => PathOf("ca.crt");

    internal IReadOnlyList<string> EtcdArguments =>
    [
        "--cert-file", PathOf("server.crt"), "--key-file", PathOf("server.key"), "--trusted-ca-file", CaFile, "--client-cert-auth",
    ];

    internal IReadOnlyList<string> ControlArguments =>
        [$"--cacert={CaFile}", $"--cert={PathOf("client.crt")}", $"--key={PathOf("client.key")}"];

    /// <summary>Puts ca.crt, server.crt and server.key where the servers' user reads them.</summary>
    internal GrpcTlsOptions CopyServerTo(string directory)
    {
        return new GrpcTlsOptions(Copy("ca.crt"), Copy("server.crt"), Copy("server.key"));

        string Copy(string file)
        {
            var copy = Path.Combine(directory, file);
            DurableFile.Write(copy, File.ReadAllText(PathOf(file)), UnixFileMode.UserRead | UnixFileMode.UserWrite);
            (OsAccount.IsRoot ? OsAccount.Find("postgres") : null)?.Own(copy);
            return copy;
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private string PathOf(string file) => Path.Combine(_directory, file);

    private void Issue(CertificateAuthority authority, string file, string name, IPAddress[] hosts)
    {
        var (certificate, key) = authority.Issue(name, hosts);
        File.WriteAllText(PathOf($"{file}.crt"), certificate);
        File.WriteAllText(PathOf($"{file}.key"), key);
    }
}

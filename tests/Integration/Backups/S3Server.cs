using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Backups;

/// <summary>SeaweedFS on loopback, with HTTPS, one access key and one bucket.</summary>
internal sealed class S3Server : IAsyncDisposable
{
    internal const string Secret = "s3-secret-of-the-test";

    private const string KeyId = "pgcluster";

    private readonly ServerProcess _process;
    private readonly HttpClient _filer = new(new SocketsHttpHandler { UseProxy = false });

    private S3Server(ServerProcess process) => _process = process;

    /// <summary>The options of the [backup] section.</summary>
    internal Dictionary<string, string> Options { get; } = new()
    {
        ["backup.repository"] = "s3://backups/clusters/shop", ["backup.s3_key_id"] = KeyId,
    };

    internal static async Task<S3Server> StartAsync()
    {
        var weed = Path.Combine(await CondaPackage.GetAsync("seaweedfs=4.18"), "weed");
        var server = new S3Server(await ServerProcess.CreateAsync("s3"));
        await server.RunAsync(weed);
        return server;
    }

    internal Task StopAsync() => _process.StopAsync((int)UnixSignal.Kill);

    /// <summary>Reads, writes or deletes a file of the repository through the filer, which needs no signature.</summary>
    internal async Task<byte[]> SendAsync(HttpMethod method, string path, byte[]? content = null)
    {
        using var request = new HttpRequestMessage(method, "clusters/shop/" + path);
        request.Content = content is null ? null : new ByteArrayContent(content);
        using var response = await _filer.SendAsync(request);
        return await response.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync();
    }

    public ValueTask DisposeAsync()
    {
        _filer.Dispose();
        return _process.DisposeAsync();
    }

    private async Task RunAsync(string weed)
    {
        var home = _process.DirectoryPath;
        using var certificates = new TestCertificates();
        var tls = certificates.CopyServerTo(home);
        var (users, secretFile) = (Path.Combine(home, "users.json"), Path.Combine(home, "secret"));
        BackupLab.WriteSecret(secretFile, Secret);
        BackupLab.WriteSecret(users, $$"""
            {"identities": [{"name": "it", "credentials": [{"accessKey": "{{KeyId}}", "secretKey": "{{Secret}}"}], "actions": ["Admin"]}]}
            """);

        using var ports = new LoopbackPorts();
        var (filer, https) = (ports.Take(), ports.Take());
        string[] listeners =
            ["master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port.grpc", "s3.port", "s3.port.grpc"];
        string[] arguments =
        [
            "server", "-ip=127.0.0.1", $"-dir={home}", "-master.volumeSizeLimitMB=64", "-volume.max=30", $"-filer.port={filer}", "-s3",
            $"-s3.port.https={https}", "-s3.port.iceberg=0", $"-s3.config={users}", $"-s3.cert.file={tls.CertFile}",
            $"-s3.key.file={tls.KeyFile}", .. listeners.Select(name => $"-{name}={ports.Take()}"),
        ];
        _process.Start(weed, arguments);
        Options["backup.s3_endpoint"] = $"localhost:{https}";
        Options["backup.s3_secret_file"] = secretFile;
        Options["backup.s3_ca_file"] = tls.CaFile!;

        _filer.BaseAddress = new($"http://127.0.0.1:{filer}/buckets/backups/");
        await Poll.UntilAsync("the bucket is created", async () =>
        {
            try
            {
                using var response = await _filer.PostAsync(_filer.BaseAddress, null);
                return response.IsSuccessStatusCode;
            }
            catch (HttpRequestException)
            {
                Assert.False(_process.HasExited, await _process.ReadOutputAsync());
                return false;
            }
        });
    }
}

using System.Diagnostics;
using System.Text.Json.Nodes;
using PgCluster.Adapters.Grpc;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Grpc;

/// <summary>Installs @grpc/grpc-js, and starts clients and servers that use it.</summary>
public sealed class GrpcJs : IAsyncLifetime
{
    private static readonly string Folder = Path.Combine(AppContext.BaseDirectory, "grpc-js");

    private string? _missing;
    private GrpcJsProcess? _client;

    public async ValueTask InitializeAsync() =>
        _missing = await NpmFolder.InstallAsync(Folder, "there is no @grpc/grpc-js to prove the wire against");

    public ValueTask DisposeAsync() => _client?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Skips the calling test if grpc-js is unavailable.</summary>
    internal void Require()
    {
        if (_missing is not null)
        {
            Assert.Skip(_missing);
        }
    }

    internal static async Task<GrpcJsProcess> StartServerAsync(GrpcTlsOptions? tls)
    {
        var process = new GrpcJsProcess(Folder, "server", new JsonObject { ["tls"] = Files(tls) });
        process.Port = (int)(await process.ReadAsync())["port"]!;
        return process;
    }

    /// <summary>Calls a method of the service and returns how that ended.</summary>
    internal Task<JsonNode> CallAsync(Uri address, string method, GrpcTlsOptions? tls = null)
    {
        _client ??= new GrpcJsProcess(Folder, "client", null);
        return _client.AskAsync(new JsonObject { ["address"] = address.Authority, ["method"] = method, ["tls"] = Files(tls) });
    }

    private static JsonObject? Files(GrpcTlsOptions? tls) =>
        tls is null ? null : new JsonObject { ["ca"] = tls.CaFile, ["cert"] = tls.CertFile, ["key"] = tls.KeyFile };
}

/// <summary>A grpc-js process, which is killed on disposal.</summary>
internal sealed class GrpcJsProcess : IAsyncDisposable
{
    private readonly Process _process;
    private readonly Task<string> _errors;

    internal GrpcJsProcess(string folder, string role, JsonObject? options)
    {
        _process = Process.Start(new ProcessStartInfo("node")
        {
            ArgumentList = { "peer.js", role, options?.ToJsonString() ?? "" },
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;
        _errors = _process.StandardError.ReadToEndAsync();
    }

    internal int Port { get; set; }

    internal int Id => _process.Id;

    /// <summary>Gives a client its call, and reads how that ended.</summary>
    internal async Task<JsonNode> AskAsync(JsonObject options)
    {
        await _process.StandardInput.WriteLineAsync(options.ToJsonString());
        await _process.StandardInput.FlushAsync();
        return await ReadAsync();
    }

    /// <summary>The next line the process prints.</summary>
    internal async Task<JsonNode> ReadAsync()
    {
        string? line = await _process.StandardOutput.ReadLineAsync(TestContext.Current.CancellationToken).AsTask()
            .WaitAsync(Poll.Budget, TestContext.Current.CancellationToken);
        return line is null ? throw new InvalidOperationException("grpc-js ended: " + await _errors) : JsonNode.Parse(line)!;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            _process.Kill();
        }

        await _process.WaitForExitAsync();
        _process.Dispose();
    }
}

using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using PgCluster.Adapters.Postgres;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Postgres;

/// <summary>A server with TLS and one without, and the files that a client may have for them.</summary>
public sealed class LibpqLab : IAsyncLifetime
{
    private const string Access = """
        local all all trust
        host all postgres all trust
        hostssl all client all cert
        host all all all scram-sha-256

        """;

    private readonly PostgresLab _lab = new();
    private readonly TestCertificates _ours = new(IPAddress.Loopback);
    private readonly TestCertificates _others = new();

    internal LocalPostgresOptions Tls { get; private set; } = null!;

    internal LocalPostgresOptions Plain { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Tls = await StartAsync("tls", "ssl = on\nssl_ca_file = 'ca.crt'");
        Plain = await StartAsync("plain", "");
    }

    public async ValueTask DisposeAsync()
    {
        _ours.Dispose();
        _others.Dispose();
        await _lab.DisposeAsync();
    }

    /// <summary>Replaces the names in braces.</summary>
    internal string Fill(string text, string home) => Regex.Replace(text, @"\{([a-z.]+)\}", match => match.Groups[1].Value switch
    {
        "tls" => Tls.Port.ToString(CultureInfo.InvariantCulture),
        "plain" => Plain.Port.ToString(CultureInfo.InvariantCulture),
        "sockets" => _lab.Root,
        "home" => home,
        "ca" => _ours.CaFile,
        "stranger" => _others.CaFile,
        "client.crt" => _ours.Client.CertFile!,
        "client.key" => _ours.Client.KeyFile!,
        var name => throw new ArgumentException(name),
    });

    /// <summary>Creates a home directory, and returns an environment with it and no other libpq setting.</summary>
    /// <param name="setup">Items separated by '|': NAME=value or ~/file=content. '@path' copies a file, '!' adds read access.</param>
    internal Dictionary<string, string?> CreateEnvironment(string setup)
    {
        var home = Directory.CreateDirectory(Path.Combine(_lab.Root, Guid.NewGuid().ToString("n"), ".postgresql")).Parent!.FullName;
        var variables = Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(name => Regex.IsMatch(name, "^PG(?!CLUSTER)"))
            .ToDictionary(name => name, string? (_) => null);
        (variables["HOME"], variables["PGSYSCONFDIR"]) = (home, home);
        foreach (var item in Fill(setup, home).Split('|', StringSplitOptions.RemoveEmptyEntries))
        {
            var (name, value) = ConnectionInfo.Cut(item, '=');
            if (name is not ['~', '/', .. var file])
            {
                variables[name] = value;
                continue;
            }

            DurableFile.Write(
                Path.Combine(home, file.TrimEnd('!')),
                value is ['@', .. var source] ? File.ReadAllText(source) : value,
                UnixFileMode.UserRead | (file.EndsWith('!') ? UnixFileMode.OtherRead : 0));
        }

        return variables;
    }

    private async Task<LocalPostgresOptions> StartAsync(string name, string settings)
    {
        var options = await _lab.CreatePrimaryAsync(
            name,
            $"listen_addresses = '127.0.0.1,127.0.0.2'\nunix_socket_directories = '{_lab.Root}'\ncluster_name = {name}\nfsync = off\n"
            + $"log_connections = on\n{settings}");
        _ours.CopyServerTo(options.DataDirectory);
        await File.WriteAllTextAsync(Path.Combine(options.DataDirectory, "pg_hba.conf"), Access);
        await _lab.Open(options).Process.StartAsync(CancellationToken.None);
        await PostgresLab.QueryAsync(
            options, "CREATE ROLE ann SUPERUSER LOGIN PASSWORD 'hush'; CREATE ROLE bob LOGIN PASSWORD 'a:b\\c'; CREATE ROLE client LOGIN");
        await PostgresLab.QueryAsync(options, "CREATE DATABASE ann");
        return options;
    }
}

using Npgsql;
using PgCluster.Adapters.Process;
using PgCluster.Tests.Integration.Failover;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Logs;

/// <summary>A cluster with certificates, whose servers can use them too.</summary>
public sealed class ServerTlsLab : ClusterLab
{
    protected override bool Tls => true;

    /// <summary>Sets ssl = on in every server, and returns when each accepts a TLS connection.</summary>
    public async Task TurnOnSslAsync()
    {
        foreach (var node in Config.Nodes)
        {
            await File.AppendAllTextAsync(
                Path.Combine(node.DataDirectory, "postgresql.conf"),
                $"ssl = on\nssl_cert_file = '{Config.Tls.CertFile}'\nssl_key_file = '{Config.Tls.KeyFile}'\n",
                Token);
            Postmaster(node.Name).Signal(UnixSignal.Hangup);
            await Poll.UntilAsync($"{node.Name} offers TLS", () => OffersTlsAsync(node.Port));
        }
    }

    private async Task<bool> OffersTlsAsync(int port)
    {
        try
        {
            await using var connection = new NpgsqlConnection($"{ConnectionString("app")};Port={port};SSL Mode=Require");
            await connection.OpenAsync(Token);
            return true;
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }
}

using Npgsql;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Poolers;
using PgCluster.Tests.Integration.Fixtures;

namespace PgCluster.Tests.Integration.Labs;

/// <summary>Extends the TLS of a playground, which covers etcd and the agents, to PostgreSQL and PgBouncer.</summary>
internal static class ProductionTls
{
    private static CancellationToken Token => ClusterLab.Token;

    /// <summary>Makes the poolers use TLS to clients and servers, as on a real host.</summary>
    public static async Task TurnOnPoolerTlsAsync(this ClusterLab lab)
    {
        var tls = lab.Config.Tls;
        var settings = $"""
            client_tls_sslmode = require
            {ProductionTemplate.ClientCa(lab.Config)}
            client_tls_cert_file = {tls.CertFile}
            client_tls_key_file = {tls.KeyFile}
            server_tls_sslmode = verify-full
            server_tls_ca_file = {tls.CaFile}

            """;
        foreach (var pooler in lab.Config.Poolers)
        {
            await File.AppendAllTextAsync(pooler.TemplateFile, settings, Token);
            await File.AppendAllTextAsync(pooler.ConfigFile, settings, Token);
            lab.Process("pgbouncer-" + pooler.Name).Signal(UnixSignal.Hangup);
        }

        await Poll.UntilAsync(
            "the poolers require TLS",
            async () => (await lab.Cluster.GetPoolersAsync(Token)).All(p => p.Settings?.ClientTlsMode == "require"));
        await lab.UntilPoolersFollowAsync();
    }

    public static Task UntilPoolersFollowAsync(this ClusterLab lab) => Poll.UntilAsync(
        "the poolers have the primary's logins",
        async () => (await lab.Cluster.CheckAsync(Token)).Count(c => c is { Name: LoginCheck.Name, Status: CheckStatus.Passed })
            == lab.Config.Poolers.Count);

    /// <summary>Sets ssl = on in every server, and returns when each accepts a TLS connection.</summary>
    public static async Task TurnOnSslAsync(this ClusterLab lab)
    {
        foreach (var node in lab.Config.Nodes)
        {
            await File.AppendAllTextAsync(
                Path.Combine(node.DataDirectory, "postgresql.conf"),
                $"ssl = on\nssl_cert_file = '{lab.Config.Tls.CertFile}'\nssl_key_file = '{lab.Config.Tls.KeyFile}'\n",
                Token);
            lab.Postmaster(node.Name).Signal(UnixSignal.Hangup);
            await Poll.UntilAsync($"{node.Name} offers TLS", () => OffersTlsAsync(lab, node.Port));
        }
    }

    private static async Task<bool> OffersTlsAsync(ClusterLab lab, int port)
    {
        try
        {
            await using var connection = new NpgsqlConnection($"{lab.ConnectionString("app")};Port={port};SSL Mode=Require");
            await connection.OpenAsync(Token);
            return true;
        }
        catch (NpgsqlException)
        {
            return false;
        }
    }
}

using System.Globalization;
using PgCluster.Playground;

namespace PgCluster.Tests.Integration.Patroni;

/// <summary>The configuration file of a Patroni member in <see cref="PatroniSite"/>.</summary>
internal static class PatroniYaml
{
    public static string Of(PlaygroundRun run, PlaygroundState.Server server, int restPort, bool isProduction)
    {
        var (state, paths, tls) = (run.State, run.Paths, PlaygroundAccess.Certificates(run.Paths));
        var files = $"certfile: {tls.CertFile}, keyfile: {tls.KeyFile}";
        var tags = (isProduction, server.Name) switch
        {
            (true, "pg02") => "dc: east, clonefrom: true",
            (true, "pg03") => "dc: west, noloadbalance: true",
            _ => "",
        };
        return string.Create(CultureInfo.InvariantCulture, $$$"""
            scope: {{{state.Name}}}
            name: {{{server.Name}}}
            restapi: {
              listen: '{{{server.Host}}}:{{{restPort}}}', connect_address: '{{{server.Host}}}:{{{restPort}}}',
              {{{(isProduction ? $"{files}, cafile: {tls.CaFile}, verify_client: required," : "")}}}
              authentication: {username: {{{PatroniSite.RestUser}}}, password: '{{{state.Password}}}'}
              }
            ctl: { {{{(isProduction ? $"{files}, cacert: {tls.CaFile}" : "")}}} }
            etcd3: {hosts: '{{{state.Etcd[0].Host}}}:{{{state.Etcd[0].ClientPort}}}'}
            tags: { {{{tags}}} }
            watchdog: {mode: 'off'}
            bootstrap:
              dcs:
                ttl: 20
                loop_wait: 2
                retry_timeout: 5
                primary_start_timeout: 0
                synchronous_mode: {{{(isProduction ? "true" : "false")}}}
                slots: { {{{(isProduction ? "barman: {type: physical}" : "")}}} }
                postgresql:
                  use_pg_rewind: true
                  parameters: {max_connections: 200, max_replication_slots: 20, work_mem: 7MB, wal_keep_size: 256MB}
            postgresql:
              listen: {{{server.Host}}}:{{{server.Port}}}
              connect_address: {{{server.Host}}}:{{{server.Port}}}
              data_dir: {{{paths.Data(server.Name)}}}
              bin_dir: {{{run.Programs.PostgresBin}}}
              pgpass: {{{paths.Of(server.Name)}}}/pgpass
              authentication:
                superuser: {username: postgres, password: '{{{state.Password}}}'}
                replication: {username: {{{PlaygroundFiles.ReplicationUser}}}, password: '{{{state.Password}}}'}

            """);
    }
}

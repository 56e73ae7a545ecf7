using Npgsql;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Cluster;
using PgCluster.Engine.Ports;
using PgCluster.Tests.Integration.Postgres;
using PgCluster.Tests.Simulation.Contracts;

namespace PgCluster.Tests.Integration.Simulation;

public sealed class ServerContractTests
{
    [Theory]
    [InlineData("synchronous-commit")]
    [InlineData("stop-and-crash", Traits = ["Run", "all"])]
    [InlineData("promotion-and-rejoin", Traits = ["Run", "all"])]
    [InlineData("slots-and-cascade", Traits = ["Run", "all"])]
    [InlineData("ignored-reload-and-hang", Traits = ["Run", "all"])]
    public async Task Real_and_simulated_PostgreSQL_behave_alike(string script)
    {
        await using var lab = new StreamingLab();
        await lab.StartAsync("", "pg01", "pg02", "pg03");
        await lab.QueryAsync("pg01", "CREATE TABLE t (id int)");
        await ServerContract.Scripts[script](new(new RealLab(lab), TimeProvider.System, StreamingLab.Token));
        await Simulator.RunAsync("contract", script);
    }

    private sealed class RealLab(StreamingLab lab) : IServerLab
    {
        public IPostgresServer this[string name] => lab[name];

        public IDataDirectory DirectoryOf(string name) => new DataDirectory(name, lab.Options(name).DataDirectory);

        public UpstreamAddress AddressOf(string name) => lab.Address(name);

        public async Task<bool> CommitAsync(string name)
        {
            try
            {
                await lab.QueryAsync(name, "INSERT INTO t VALUES (1)");
                return true;
            }
            catch (NpgsqlException)
            {
                return false;
            }
        }

        public Task PauseReplayAsync(string name) => lab.QueryAsync(name, "SELECT pg_wal_replay_pause()::text");

        public void BreakConfiguration(string name) =>
            File.AppendAllText(Path.Combine(lab.Options(name).DataDirectory, "postgresql.conf"), "work_mem = = 4MB\n");

        public void Freeze(string name)
        {
            foreach (var process in DataDirectoryProcesses.FindAll(lab.Options(name).DataDirectory))
            {
                process.Signal(UnixSignal.Stop);
            }
        }
    }
}

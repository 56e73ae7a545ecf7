using Npgsql;
using PgCluster.Switchover;

namespace PgCluster.Tests.Integration.Switchover;

/// <summary>Replaces the fence in tests without concurrent writers.</summary>
internal sealed class OwnTransaction(NpgsqlDataSource source) : IFencedSource
{
    public async Task UseAsync(Func<NpgsqlConnection, Task> use)
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await use(connection);
        await transaction.CommitAsync();
    }
}

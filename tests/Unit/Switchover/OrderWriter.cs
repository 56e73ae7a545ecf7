using PgCluster.Switchover;

namespace Shop;

public static class OrderWriter
{
    public static async Task RunAsync(string sourceUri, string targetUri, CancellationToken stopping)
    {
        // Create one data source for the whole process.
        var options = SwitchoverDataSourceOptions.For(current: sourceUri, next: targetUri, version: "v1.4.0");
        await using var database = new SwitchoverDataSource(options);

        while (!stopping.IsCancellationRequested)
        {
            // During the cutover this call waits, and then connects to the target.
            await using var connection = await database.OpenConnectionAsync(stopping);
            await using var command = connection.CreateCommand();
            command.CommandText = "INSERT INTO orders DEFAULT VALUES";
            await command.ExecuteNonQueryAsync(stopping);
        }
    }
}

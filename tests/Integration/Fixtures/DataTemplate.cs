namespace PgCluster.Tests.Integration.Fixtures;

/// <summary>
/// A data directory of the machine's own PostgreSQL, made once by initdb and copied for each server: that takes a tenth of the time. All
/// copies are of one cluster.
/// </summary>
internal static class DataTemplate
{
    private static readonly TimeSpan Budget = TimeSpan.FromSeconds(60);

    private static readonly Lazy<Task<string>> _path = new(MakeAsync);

    private static OsAccount? Account { get; } = OsAccount.IsRoot ? OsAccount.Find("postgres") : null;

    /// <summary>Creates a data directory with trust authentication and the superuser postgres.</summary>
    internal static async Task CopyAsync(string target) => await RunAsync("cp", "-a", "--reflink=auto", await _path.Value, target);

    private static async Task<string> MakeAsync()
    {
        var folder = ServerFolders.Create("template");
        Account?.Own(folder);
        var data = Path.Combine(folder, "data");
        await RunAsync(
            Path.Combine(PostgresBinaries.Find(null), "initdb"), "-D", data, "-U", "postgres", "-A", "trust", "--no-sync",
            "--no-instructions");
        return data;
    }

    private static async Task RunAsync(string program, params string[] arguments) => await ProgramRunner.RunCheckedAsync(
        new ProgramCommand(program, arguments) { Account = Account, WorkingDirectory = "/" }, Reason.PlaygroundFailed, Budget,
        TimeProvider.System, CancellationToken.None);
}

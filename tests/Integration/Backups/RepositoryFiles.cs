using PgCluster.Adapters.Process;

namespace PgCluster.Tests.Integration.Backups;

/// <summary>The encrypted files of a lab's repository, whether it is a directory or on S3.</summary>
internal sealed class RepositoryFiles(BackupLab lab)
{
    /// <summary>The size and time of every file.</summary>
    internal Task<string> DescribeAsync() => RunAsync("repo-ls --recurse --sort=asc --output=json");

    /// <summary>The paths that contain this text, in ascending order.</summary>
    internal async Task<string[]> FindAsync(string part) =>
        [.. (await RunAsync("repo-ls --recurse --sort=asc")).Split('\n').Where(path => path.Contains(part, StringComparison.Ordinal))];

    internal async Task<byte[]> ReadAsync(string path)
    {
        await RunAsync($"repo-get --raw {path} >{Scratch}");
        return await File.ReadAllBytesAsync(Scratch, CancellationToken.None);
    }

    /// <summary>Call <see cref="ReadAsync"/> first, which creates the scratch file for the servers' user.</summary>
    internal async Task WriteAsync(string path, byte[] content)
    {
        await File.WriteAllBytesAsync(Scratch, content, CancellationToken.None);
        await RunAsync($"repo-put --raw {path} <{Scratch}");
    }

    internal Task DeleteAsync(string path) => RunAsync($"repo-rm {path}");

    /// <summary>Runs an action while a file is missing.</summary>
    internal async Task WithoutAsync(string path, Func<Task> action)
    {
        var content = await ReadAsync(path);
        await DeleteAsync(path);
        try
        {
            await action();
        }
        finally
        {
            await WriteAsync(path, content);
        }
    }

    private string Scratch => Path.Combine(lab.Home, "file");

    private Task<string> RunAsync(string command) => ProgramRunner.RunCheckedAsync(
        new ProgramCommand("sh", ["-c", $"pgbackrest --config={lab.DataOf("pg01")}.pgbackrest/pgbackrest.conf {command}"])
        {
            Account = BackupLab.Account, WorkingDirectory = "/",
        },
        Reason.PlaygroundFailed, BackupLab.Patience, TimeProvider.System, CancellationToken.None);
}

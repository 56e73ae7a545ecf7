namespace PgCluster.Tests.Integration.Backups;

/// <summary>The encrypted files of a lab's repository, whether it is a directory or on S3.</summary>
internal sealed class RepositoryFiles(BackupLab lab, S3Server? s3)
{
    /// <summary>The size and time of every file.</summary>
    internal Task<string> DescribeAsync() => ListAsync("--output=json");

    /// <summary>The paths that contain this text, in ascending order.</summary>
    internal async Task<string[]> FindAsync(string part) =>
        [.. (await ListAsync("--output=text")).Split('\n').Where(path => path.Contains(part, StringComparison.Ordinal))];

    internal Task<byte[]> ReadAsync(string path) =>
        s3?.SendAsync(HttpMethod.Get, path) ?? File.ReadAllBytesAsync(Path.Combine(lab.Repository, path));

    internal async Task WriteAsync(string path, byte[] content)
    {
        if (s3 is not null)
        {
            await s3.SendAsync(HttpMethod.Put, path, content);
            return;
        }

        await File.WriteAllBytesAsync(Path.Combine(lab.Repository, path), content);
        BackupLab.Account?.Own(Path.Combine(lab.Repository, path));
    }

    internal Task DeleteAsync(string path) =>
        s3?.SendAsync(HttpMethod.Delete, path) ?? Task.Run(() => File.Delete(Path.Combine(lab.Repository, path)));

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

    private Task<string> ListAsync(string output) => ProgramRunner.RunCheckedAsync(
        new ProgramCommand(
            "pgbackrest", [$"--config={lab.DataOf("pg01")}.pgbackrest/pgbackrest.conf", "repo-ls", "--recurse", "--sort=asc", output])
        {
            Account = BackupLab.Account, WorkingDirectory = "/",
        },
        Reason.PlaygroundFailed, BackupLab.Patience, TimeProvider.System, CancellationToken.None);
}

namespace PgCluster.Build;

/// <summary>What differs from the main branch: commits that it does not have, and what is not committed yet.</summary>
static class ChangedFiles
{
    /// <summary>Paths from the repository's root, with forward slashes.</summary>
    public static async Task<IReadOnlyCollection<string>> FindAsync(
        Repository repository, TextWriter log, CancellationToken cancellationToken)
    {
        var main = "HEAD";
        foreach (var branch in (string[])["origin/HEAD", "origin/main", "main"])
        {
            if (await Tool.RunAsync(
                "git", ["-C", repository.Root, "rev-parse", "--quiet", "--verify", branch], TextWriter.Null, null, cancellationToken) is 0)
            {
                main = branch;
                break;
            }
        }

        var start = (await GitAsync("merge-base", main, "HEAD")).Trim();
        return
        [
            .. $"{await GitAsync("diff", "--name-only", start)}\n{await GitAsync("ls-files", "--others", "--exclude-standard")}"
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
        ];

        Task<string> GitAsync(params string[] arguments) =>
            Tool.ReadAsync("git", ["-C", repository.Root, "-c", "core.quotePath=false", .. arguments], log, cancellationToken);
    }
}

namespace PgCluster.Build;

/// <summary>Builds the agent's package for the Red Hat family, from <see cref="AgentFiles"/> and packaging/rpm.</summary>
sealed class RpmPackage(Repository repository, TextWriter log)
{
    public const string Builder = "rpmbuild";

    /// <summary>Writes pgcluster-VERSION-1.ARCHITECTURE.rpm to <paramref name="folder"/>.</summary>
    public async Task BuildAsync(AgentFiles agent, string folder, CancellationToken cancellationToken)
    {
        var name = $"pgcluster-{repository.Version}-1.{agent.Architecture.Gnu}.rpm";
        var work = Path.Combine(folder, name + ".work");
        var files = Path.Combine(work, "files");
        try
        {
            await agent.WriteAsync(repository, files, "usr/share/zsh/site-functions", log, cancellationToken);
            AgentFiles.Copy(repository.Path("LICENSE"), files, "usr/share/doc/pgcluster/LICENSE");
            string[] macros =
            [
                $"_topdir {work}", $"_dbpath {work}/database", $"_rpmdir {folder}", $"_build_name_fmt {name}",
                $"agent_files {files}", $"agent_version {repository.Version}", $"glibc_version {agent.Glibc}",
                $"preinst {repository.Path("packaging", "debian", "preinst")}",
            ];
            await Tool.ReadAsync(
                Builder,
                [
                    "-bb", "--quiet", "--target", $"{agent.Architecture.Gnu}-linux",
                    .. macros.SelectMany(macro => new[] { "--define", macro }), repository.Path("packaging", "rpm", "pgcluster.spec"),
                ],
                log, cancellationToken);
        }
        finally
        {
            Files.Remove(work);
        }

        log.WriteLine($"packed {Path.GetRelativePath(repository.Root, Path.Combine(folder, name))}");
    }
}

using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.Process;
using PgCluster.Engine.Configuration;
using PgCluster.Engine.Rules;

namespace PgCluster.Adapters.Hosts;

/// <summary>The first files of a PgBouncer. Once its template exists, they belong to the administrator.</summary>
internal sealed class PoolerFiles(ClusterConfig config, PoolerConfig pooler, OsAccount owner)
{
    public bool AreCreated => File.Exists(pooler.TemplateFile);

    /// <summary>True when PgBouncer has no template and serves databases of its own, which a generated configuration would drop.</summary>
    public bool WouldReplaceDatabases => !AreCreated && DurableFile.ReadOrEmpty(pooler.ConfigFile, owner) is var text
        && !text.StartsWith(ProductionTemplate.Heading, StringComparison.Ordinal)
        && text.Split('\n').Select(line => line.Trim()).SkipWhile(line => line != "[databases]").Skip(1)
            .TakeWhile(line => !line.StartsWith('[')).Any(line => line is [not (';' or '#'), ..]);

    /// <summary>The template is the last file, so that an interrupted setup writes all of them again.</summary>
    public IReadOnlyList<HostFile> Generate(string version, bool followsServer)
    {
        var users = ProductionTemplate.AuthFile(pooler);
        var known = DurableFile.ReadOrEmpty(users, owner);
        HostFile[] logins = followsServer
            ? [.. LoginFiles.Initial(config, pooler).Contents.Select(file => new HostFile(file.Path, file.Text, owner))]
            : [
                new(users, known.Trim().Length > 0 ? known : string.Concat(ApplicationLogins()), owner),
                new(ProductionTemplate.HbaFile(pooler), HostTexts.PoolerAccess(config), owner),
            ];
        return
        [
            .. logins,
            new(pooler.ConfigFile, ProductionTemplate.FirstConfig(config, pooler, version, followsServer), owner),
            new(pooler.TemplateFile, ProductionTemplate.Text(config, pooler, version, followsServer), owner),
        ];
    }

    private IEnumerable<string> ApplicationLogins() => PasswordFile.Logins(SecretFile.ReadLinesOrNone(config.Postgres.PasswordFile))
        .Where(login => login.User != "*" && login.User != config.Postgres.User && login.User != config.Postgres.ReplicationUser)
        .DistinctBy(login => login.User).Select(login => HostTexts.PoolerUser(login.User, login.Password));
}

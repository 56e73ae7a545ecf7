using System.Text.RegularExpressions;
using PgCluster.Adapters.PgBouncer;
using PgCluster.Engine.Poolers;

namespace PgCluster.Hosts;

/// <summary>
/// Decides the content of a host's PgBouncer files, and writes none. The main file is the template from which the proxy renders PgBouncer's
/// configuration. A template that PgCluster generated is generated again, and one that an administrator has edited is kept. A host without
/// a template starts from that of its <i>model</i>, the existing node whose files it inherits (HostOrder.Inherited).
/// </summary>
/// <remarks>
/// A pooler <i>follows</i> the server if its proxy generates the user list and the access rules from the primary. The poolers of adopted
/// and early clusters have their own lists instead.
/// </remarks>
internal sealed partial class DeclaredPooler(HostRoles host, PoolerConfig pooler, HostOrder order, IHostFiles present)
{
    private readonly string _usersFile = ProductionTemplate.AuthFile(pooler);
    private readonly string _rulesFile = ProductionTemplate.HbaFile(pooler);

    public PoolerConfig Pooler => pooler;

    public bool HasTemplate => present.Exists(pooler.TemplateFile);

    /// <summary>True if PgBouncer has our generated files, and only the template is missing. Its clients can then stay connected.</summary>
    public bool LacksOnlyTemplate => FindModel() is null && HasFollowingConfig && present.Exists(ProductionTemplate.LoginsFile(pooler));

    /// <summary>
    /// True if the pooler has an unedited template with its own user list, and should follow the server instead.
    /// <see cref="PoolerConversion"/> makes that change.
    /// </summary>
    public bool AwaitsConversion => order.FollowsLogins && IsGenerated && !Follows;

    private ClusterConfig Config => host.Config;

    private TemplateCertificates Certificates =>
        new(HostRoles.Parse(present.Read(HostTexts.ConfigFile), host.Name)?.Config ?? Config, Config);

    private string OwnTemplate => present.Read(pooler.TemplateFile);

    /// <summary>
    /// True if no administrator has edited the template. It is compared with what both the host's present configuration and the order's
    /// would generate, because it may date from either.
    /// </summary>
    private bool IsGenerated =>
        GeneratedTemplate.Matches(OwnTemplate, HostRoles.Parse(present.Read(HostTexts.ConfigFile), host.Name))
        || GeneratedTemplate.Matches(OwnTemplate, host);

    /// <summary>True for a generated template whose user list is empty. See <see cref="GeneratedTemplate.HasEmptyLogins"/>.</summary>
    private bool IsDamaged => IsGenerated && HasEmptyLogins(path => present.Exists(path) ? present.Read(path) : null);

    /// <summary>
    /// Whether the pooler follows the server once the order is applied. Its own template decides, then the model's, then the order.
    /// </summary>
    private bool Follows
    {
        get
        {
            if (HasTemplate)
            {
                return GeneratedTemplate.Follows(OwnTemplate, pooler) || IsDamaged;
            }

            if (FindModel() is { } model)
            {
                return GeneratedTemplate.Follows(model, pooler);
            }

            return order.FollowsLogins || HasFollowingConfig;
        }
    }

    /// <summary>True if PgBouncer's configuration was generated from a template that follows the server.</summary>
    private bool HasFollowingConfig
    {
        get
        {
            var text = present.Read(pooler.ConfigFile);
            return HasOurHeading(text) && GeneratedTemplate.Follows(text, pooler);
        }
    }

    /// <summary>The template; null if the host keeps, unchanged, the one that an administrator has edited.</summary>
    /// <param name="version">PgBouncer's version.</param>
    /// <param name="isConverted">True if an earlier change of the plan makes the pooler follow the server.</param>
    public DeclaredFile? Template(string version, bool isConverted = false)
    {
        if (HasTemplate && !IsGenerated)
        {
            var adapted = Certificates.Adapt(OwnTemplate);
            return adapted == OwnTemplate ? null : Own(pooler.TemplateFile, adapted);
        }

        var source = HasTemplate ? OwnTemplate : FindModel();

        // The model's template was edited. It is copied, but must not listen on the model's address.
        if (!HasTemplate && source is not null && !GeneratedTemplate.Matches(source, ModelHost()))
        {
            return Own(pooler.TemplateFile, ListenAddress().Replace(source, "listen_addr = *"));
        }

        // A template of an early version has no entry for readers. None is added, because its name could hide one of the databases.
        var hasReader = source is null || IsDamaged || GeneratedTemplate.HasReader(source);
        return Own(pooler.TemplateFile, ProductionTemplate.Text(Config, pooler, version, Follows || isConverted, hasReader));
    }

    /// <summary>The files of a pooler without a template. The template is last, so an interrupted setup writes all of them again.</summary>
    public IEnumerable<DeclaredFile> FirstFiles(string version)
    {
        var template = Template(version)!;
        if (LacksOnlyTemplate)
        {
            return [template];
        }

        var logins = FindModel() is null ? FirstLogins() : InheritedFiles();
        var firstConfig = Own(pooler.ConfigFile, ProductionTemplate.FirstConfig(Config, pooler, version, Follows));
        return [.. logins, firstConfig, template];
    }

    /// <summary>The files that replace an empty user list. See <see cref="GeneratedTemplate.HasEmptyLogins"/>.</summary>
    public IEnumerable<DeclaredFile> RepairedLogins()
    {
        var needsRepair = IsDamaged && !GeneratedTemplate.Follows(OwnTemplate, pooler);
        return needsRepair ? FollowingLogins() : [];
    }

    /// <summary>
    /// The access rules of a pooler with its own user list, as this version generates them. Null if the pooler follows the server, or if
    /// its rules or its template are missing or were edited.
    /// </summary>
    public DeclaredFile? RenewedRules()
    {
        var hasOwnRules = IsGenerated && !Follows && present.Exists(_rulesFile);
        if (hasOwnRules && GeneratedTemplate.AreGeneratedRules(present.Read(_rulesFile), Config))
        {
            return Own(_rulesFile, HostTexts.PoolerAccess(Config));
        }

        return null;
    }

    /// <summary>Checks that a pooler without a template may get its first files.</summary>
    public IEnumerable<PreflightCheck> CheckFirstFiles()
    {
        if (DefinesOwnDatabases(present.Read(pooler.ConfigFile)))
        {
            yield return new("PoolerUnused", CheckStatus.Failed,
                $"{pooler.ConfigFile} already defines databases, and the proxy would overwrite the file",
                $"create the template {pooler.TemplateFile} from that file");
        }

        var getsRules = Follows || FindModel() is not null || Config.Postgres.AllowFrom.Count > 0;
        if (!getsRules)
        {
            yield return new("AllowFrom", CheckStatus.Failed, "PgBouncer would reject all clients, because postgres.allow_from is empty",
                "set postgres.allow_from to the networks of the applications", Reason.InvalidConfiguration);
        }
    }

    /// <summary>Null unless an edited template would reject the servers' new certificate.</summary>
    public PreflightCheck? CheckCertificates() => IsGenerated ? null : Certificates.Check(OwnTemplate, pooler);

    /// <summary>Warns of a pooler that should follow the server, but whose files cannot be changed.</summary>
    public IEnumerable<PreflightCheck> CheckFollowing()
    {
        if (order.FollowsLogins && OwnTemplate.Length > 0 && !Follows)
        {
            yield return new("PoolerFollows", CheckStatus.Warning,
                $"the files of pooler {pooler.Name} were edited, so it keeps its own roles, databases and access rules",
                $"to let it follow the server, include {ProductionTemplate.LoginsFile(pooler)} in its template");
        }
    }

    /// <summary>
    /// The text of the model's template. Null if there is none, or if it is damaged in the sense of <see cref="IsDamaged"/>.
    /// </summary>
    private string? FindModel()
    {
        var model = FindInherited(pooler.TemplateFile);
        var isDamaged = model is not null && GeneratedTemplate.Matches(model, ModelHost()) && HasEmptyLogins(FindInherited);
        return isDamaged ? null : model;
    }

    private HostRoles? ModelHost() => HostRoles.Parse(FindInherited(HostTexts.ConfigFile) ?? "", order.Model);

    private string? FindInherited(string path) => order.Inherited.FirstOrDefault(file => file.Path == path)?.Content;

    /// <param name="find">Returns the content of a file, or null if it does not exist.</param>
    private bool HasEmptyLogins(Func<string, string?> find) =>
        order.FollowsLogins && GeneratedTemplate.HasEmptyLogins(find(_usersFile), find(_rulesFile) ?? "", Config);

    private IEnumerable<DeclaredFile> InheritedFiles()
    {
        var folder = Path.GetDirectoryName(pooler.ConfigFile) + "/";
        return order.Inherited
            .Where(file => file.Path.StartsWith(folder, StringComparison.Ordinal))
            .ExceptBy([pooler.ConfigFile, pooler.TemplateFile], file => file.Path)
            .Select(file => Own(file.Path, file.Content));
    }

    /// <summary>The user list and the access rules of a new pooler that has no model to copy them from.</summary>
    private IEnumerable<DeclaredFile> FirstLogins()
    {
        if (Follows)
        {
            return FollowingLogins();
        }

        var users = present.Read(_usersFile);
        if (string.IsNullOrWhiteSpace(users))
        {
            users = ApplicationLogins();
        }

        var rules = order.IsNewCluster ? "" : present.Read(_rulesFile);
        if (string.IsNullOrWhiteSpace(rules))
        {
            rules = HostTexts.PoolerAccess(Config);
        }

        return [Own(_usersFile, users), Own(_rulesFile, rules)];
    }

    private IEnumerable<DeclaredFile> FollowingLogins() =>
        LoginFiles.Initial(Config, pooler).Contents.Select(file => Own(file.Path, file.Text));

    /// <summary>A user list with the roles of the password file, except those of the agents.</summary>
    private string ApplicationLogins()
    {
        var postgres = Config.Postgres;
        var passwords = order.FindContent(postgres.PasswordFile) ?? present.Read(postgres.PasswordFile);
        var logins = PasswordFile.Logins(passwords.Split('\r', '\n'))
            .ExceptBy(["*", postgres.User, postgres.ReplicationUser], login => login.User);
        return string.Concat(logins.Select(login => LoginFiles.UserLine(login.User, login.Password)));
    }

    private static bool DefinesOwnDatabases(string configText)
    {
        var databases = configText.Split('\n', StringSplitOptions.TrimEntries)
            .SkipWhile(line => line != "[databases]")
            .Skip(1)
            .TakeWhile(line => !line.StartsWith('['));
        return !HasOurHeading(configText) && databases.Any(GeneratedTemplate.IsSetting);
    }

    private static bool HasOurHeading(string text) => text.StartsWith(ProductionTemplate.Heading, StringComparison.Ordinal);

    private static DeclaredFile Own(string path, string content) => new(path, content, FileOwner.Daemons);

    [GeneratedRegex(@"(?m)^[ \t]*listen_addr[ \t]*=.*")]
    private static partial Regex ListenAddress();
}

using PgCluster.Engine.Poolers;
using PgCluster.Hosts;

namespace PgCluster.Tests.Unit.Hosts;

/// <summary>Each test applies the declaration to files in memory, with the orders that the commands send.</summary>
public sealed class DeclaredHostTests
{
    private const string PoolerVersion = "1.24.1";
    private const long OpenSslVersion = 0x3000_0000;

    private static readonly ConfigDocument Document = Documents.Of(3);
    private static readonly string Template = Document.Config.Poolers[0].TemplateFile;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Setup_update_repair_and_replacement_end_with_the_same_files(bool followsLogins)
    {
        var afterSetup = SetUp("pg1", followsLogins);

        var afterUpdate = Apply(afterSetup, Order("pg1", followsLogins));
        var damaged = afterSetup.Where(file => file.Key != Template && !file.Key.StartsWith("/etc/systemd/", StringComparison.Ordinal));
        var afterRepair = Apply(new(damaged), Order("pg1", followsLogins));
        var afterReplacement = Apply([], Replacement("pg1", SetUp("pg2", followsLogins), followsLogins));

        Assert.Contains(Template, afterSetup.Keys);
        Assert.Equal(afterSetup, afterUpdate);
        Assert.Equal(afterSetup, afterRepair);
        Assert.Equal(afterSetup, afterReplacement);
    }

    [Fact]
    public void An_edited_template_stays_and_is_copied_to_a_new_host()
    {
        var edited = SetUp("pg2", followsLogins: true);
        edited[Template] += "default_pool_size = 77\n";

        var afterUpdate = Apply(edited, Order("pg2", followsLogins: true));
        var newHost = Apply([], Replacement("pg1", edited, followsLogins: true));

        Assert.Equal(edited[Template], afterUpdate[Template]);
        Assert.Equal(edited[Template], newHost[Template]);
    }

    [Fact]
    public void A_pooler_with_an_empty_user_list_follows_the_server_again()
    {
        var pooler = Document.Config.Poolers[0];
        var damaged = SetUp("pg1", followsLogins: false);
        damaged[ProductionTemplate.AuthFile(pooler)] = "";

        var repaired = Apply(damaged, Order("pg1", followsLogins: true));

        Assert.Equal(SetUp("pg1", followsLogins: true)[Template], repaired[Template]);
        Assert.Contains(ProductionTemplate.LoginsFile(pooler), repaired.Keys);
    }

    [Theory]
    [InlineData("[global]\nrepo1-path=/var/lib/pgbackrest\n#[main]\n", true)]
    [InlineData("[global]\n[billing]\npg1-path=/billing\n", false)]
    public void A_new_host_gets_the_configuration_of_the_backups_unless_it_has_a_stanza(string present, bool isReplaced)
    {
        const string File = "/etc/pgbackrest.conf";
        var config = Document.Config with { Backup = new() { ConfigFile = File } };
        var order = Replacement("pg1", new() { [File] = "[shop]\n" }, followsLogins: true);

        var copies = new DeclaredHost(new(config, "pg1"), order, new MemoryFiles(new() { [File] = present })).Copies(serverFolder: null);

        Assert.Equal(isReplaced, copies.Any(file => file.Path == File));
    }

    private static HostOrder Order(string name, bool followsLogins) => new(HostTask.Configure, name, Document.Text)
    {
        FollowsLogins = followsLogins,
        RestrictsPeers = true,
        Files = [new(Document.Config.Postgres.PasswordFile, "*:*:*:app:secret\n", IsSecret: true)],
    };

    private static HostOrder Replacement(string name, Dictionary<string, string> model, bool followsLogins) =>
        Order(name, followsLogins) with
        {
            Model = "pg2",
            Inherited = [.. model.Select(file => new FileCopy(file.Key, file.Value, IsSecret: false))],
        };

    private static Dictionary<string, string> SetUp(string name, bool followsLogins) =>
        Apply([], Order(name, followsLogins) with { IsNewCluster = true });

    private static Dictionary<string, string> Apply(Dictionary<string, string> before, HostOrder order)
    {
        var declared = new DeclaredHost(new(Document.Config, order.Name), order, new MemoryFiles(before));
        var pooler = declared.Pooler!;
        List<DeclaredFile?> files = [.. declared.Copies(serverFolder: null), .. declared.UnitFiles(OpenSslVersion)];
        if (pooler.HasTemplate)
        {
            files.AddRange([.. pooler.RepairedLogins(), pooler.RenewedRules(), pooler.Template(PoolerVersion)]);
        }
        else
        {
            files.AddRange(pooler.FirstFiles(PoolerVersion));
        }

        var after = new Dictionary<string, string>(before)
        {
            [HostTexts.ConfigFile] = order.Config!,
            [EtcdSettings.File] = declared.EtcdSettingsText,
        };
        foreach (var file in files.OfType<DeclaredFile>())
        {
            after[file.Path] = file.Content;
        }

        return after;
    }

    private sealed class MemoryFiles(Dictionary<string, string> files) : IHostFiles
    {
        public bool Exists(string path) => files.ContainsKey(path);

        public string Read(string path) => files.GetValueOrDefault(path, "");
    }
}

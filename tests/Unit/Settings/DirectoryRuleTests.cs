using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Settings;

namespace PgCluster.Tests.Unit.Settings;

/// <summary>Rules of pg_hba.conf for LDAP and Kerberos.</summary>
public sealed class DirectoryRuleTests
{
    private const string Start = "hostssl all +staff 10.20.0.0/16 ";

    private static readonly MemberLogin Scram = new("host", "scram-sha-256");

    [Theory]
    [InlineData("ldap ldapserver=ldap.example.com ldapprefix=\"uid=\" ldapsuffix=\",ou=people,dc=example,dc=com\"", null)]
    [InlineData("ldap ldapurl=\"ldaps://ldap.example.com/dc=example,dc=com?uid?sub\" ldapbindpasswd=\"a b,#c\"", null)]
    [InlineData("gss include_realm=0 krb_realm=EXAMPLE.COM map=krb", "krb")]
    [InlineData("gss include_realm=1,\"map=two words\"", "two words")]
    public void A_rule_is_stored_with_its_options(string method, string? map)
    {
        Assert.Equal([Start + method], Add(method).Rules);
        Assert.Equal(map, HbaRule.Parse(Start + method).MapName);
    }

    [Theory]
    [InlineData("ldapbindpasswd=hush", "ldapbindpasswd=********")]
    [InlineData("ldapbindpasswd=\"hush \"\"hush\" ldaptls=1", "ldapbindpasswd=******** ldaptls=1")]
    [InlineData("\"ldapbindpasswd=hush hush\" ldapprefix=\"uid=\"", "\"ldapbindpasswd=********\" ldapprefix=\"uid=\"")]
    public void The_password_is_masked(string options, string shown) =>
        Assert.Equal($"{Start}ldap {shown}", SettingSecrets.ShowRule($"{Start}ldap {options}"));

    [Theory]
    [InlineData("ldapbindpasswd=hush hush")]
    [InlineData("ldapbindpasswd= hush")]
    [InlineData("ldapbindpasswd=hush,hush")]
    [InlineData("ldapbindpasswd=hush#hush")]
    [InlineData("ldapbindpasswd=\"hush")]
    public void A_password_without_its_quotes_is_refused_and_not_shown(string option)
    {
        var error = Assert.Throws<PgClusterException>(() => Add("ldap ldapserver=a " + option));

        Assert.DoesNotContain("hush", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("gss ...", "gss", false)]
    [InlineData("gss", "gss include_realm=0", false)]
    [InlineData("gss ...", "ldap ldapserver=a", true)]
    [InlineData("scram-sha-256", "scram-sha-256 clientcert=verify-full", true)]
    public void The_default_options_that_the_server_shows_are_no_change_of_the_method(string earlier, string method, bool isFault)
    {
        var facts = new AccessFacts(
            new Dictionary<string, RoleFacts> { ["ann"] = new(CanLogIn: true, IsSuperuser: false, "md5", null, null, [], []) },
            new Dictionary<string, DatabaseAccess> { ["shop"] = new(AllowsConnections: true, null, null) },
            OffersTls: false, FreeConnections: 9)
        {
            Rules = [HbaRule.Parse("host all all all " + method).Fields],
        };

        var fault = new LoginRule(facts).Judge(new(new("10.20.0.1", "shop", "ann", UsesTls: false), false, false, earlier));

        Assert.Equal(isFault, fault is not null);
    }

    private static AccessRules Add(string method) =>
        AccessEdit.Apply(new(0, [], Scram, Scram, Scram), new() { AddRules = [Start + method] }, revision: 1);
}

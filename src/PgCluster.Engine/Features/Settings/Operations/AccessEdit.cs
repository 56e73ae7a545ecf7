using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Settings;

/// <summary>Applies a request to the managed rules of pg_hba.conf.</summary>
internal static class AccessEdit
{
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidConfiguration"/>.</exception>
    public static AccessRules Import(string node, NodeConfiguration server, ClusterConfig config)
    {
        try
        {
            return ManagedAccess.Import(node, server, config);
        }
        catch (FormatException e)
        {
            throw new PgClusterException(
                Reason.InvalidConfiguration, $"cannot read pg_hba.conf of {node}: {e.Message}", e) { Target = node };
        }
    }

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static AccessRules Apply(AccessRules access, SettingsRequest request, long revision)
    {
        HbaRule[] stored = [.. access.Rules.Select(HbaRule.Parse)];

        // A line such as "generated poolers hostssl scram-sha-256" is not a rule. It sets how the generated rules authenticate.
        access = (request.Rules ?? []).Concat(request.AddRules ?? []).Where(GeneratedLogin.IsOne)
            .Aggregate(access, (changed, text) => Read(text, () => GeneratedLogin.Parse(text).ApplyTo(changed)));

        // request.Rules replaces the stored rules. Without it, the removals and additions apply to the stored ones.
        var rules = RulesOf(request.Rules)?.ToList() ?? [.. stored];
        foreach (var rule in request.RemoveRules?.Select(text => Parse(text, stored)) ?? [])
        {
            if (rule.Comment == ManagedAccess.Generated || rules.RemoveAll(r => r.Text == rule.Text) == 0)
            {
                throw Invalid($"'{SettingSecrets.ShowRule(rule.Text)}' is not a managed rule; generated rules cannot be removed");
            }
        }

        // Null if the request has no position. Each rule then gets its default position, and an existing rule stays where it is.
        var position = request.Position - 1;
        foreach (var rule in RulesOf(request.AddRules) ?? [])
        {
            if (position is null && rules.Exists(r => r.Text == rule.Text))
            {
                continue;
            }

            rules.RemoveAll(r => r.Text == rule.Text);
            if (position < 0 || position > rules.Count)
            {
                throw Invalid($"the position must be between 1 and {rules.Count + 1}");
            }

            // A requested position advances, so that several rules keep their order. A null position stays null.
            rules.Insert(position++ ?? PositionOf(rule, rules), rule);
        }

        return access with
        {
            Revision = revision, Rules = [.. rules.Select(rule => rule.ToString())], IsOrderVerified = true, IsEncryptionVerified = true,
        };

        IEnumerable<HbaRule>? RulesOf(IEnumerable<string>? lines) =>
            lines?.Where(text => !GeneratedLogin.IsOne(text)).Select(text => Parse(text, stored))
                .Where(rule => rule.Comment != ManagedAccess.Generated);
    }

    /// <summary>A rejection precedes all rules, unless it rejects every login. Any other rule precedes those that would hide it.</summary>
    private static int PositionOf(HbaRule rule, List<HbaRule> rules) => rule switch
    {
        { Rejects: true, Type: "host", Database: "all", User: "all", Address: "all" or "0.0.0.0/0" or "::/0" } => rules.Count,
        { Rejects: true } => 0,
        _ => rules.TakeWhile(earlier => !HbaMatcher.Shadows(earlier, rule)).Count(),
    };

    /// <summary>A rule with a masked secret stands for the stored rule that is shown in that way.</summary>
    private static HbaRule Parse(string text, HbaRule[] stored) => Read(text, () =>
    {
        var rule = HbaRule.Parse(text);
        if (!rule.Text.Contains(SettingSecrets.Mask, StringComparison.Ordinal) || rule.Comment == ManagedAccess.Generated)
        {
            return rule;
        }

        return Array.Find(stored, r => SettingSecrets.ShowRule(r.Text) == rule.Text)
            ?? throw new FormatException("a secret is masked, and the cluster does not store this rule");
    });

    private static T Read<T>(string text, Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (FormatException e)
        {
            throw Invalid($"invalid rule '{SettingSecrets.ShowInvalidRule(text)}': {e.Message}");
        }
    }

    private static PgClusterException Invalid(string message) =>
        new(Reason.InvalidArgument, message) { Remedy = "run Get-PgClusterAccess to see the current rules" };
}

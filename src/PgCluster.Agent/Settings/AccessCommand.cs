using System.CommandLine;
using System.Globalization;
using PgCluster.Agent.Commands;

namespace PgCluster.Agent.Settings;

/// <summary>
/// Defines <c>pgcluster access</c>, which lists and changes the pg_hba.conf rules and user name maps of the cluster. Each change runs as a
/// settings operation, through <see cref="SettingsCommand.Changes"/>.
/// </summary>
internal static class AccessCommand
{
    private static readonly Argument<string[]> Rules = new("rules")
    {
        Description = "Lines of pg_hba.conf, each in quotes.",
        Arity = ArgumentArity.OneOrMore,
    };

    private static readonly Option<int?> Position = new("--position")
    {
        Description = "The position among the managed rules. Default: before the first rule that would hide the new one.",
    };

    private static readonly Option<bool> UserMap = new("--user-map")
    {
        Description = "Use the user name maps of pg_ident.conf instead of the rules. Each line is MAP SYSTEM-USER DATABASE-USER.",
    };

    public static Command Create()
    {
        var group = new Command("access", "Shows and changes the pg_hba.conf rules and user name maps of the whole cluster.")
        {
            UserMap,
            new Command("add", "Adds rules on all nodes.") { Rules, Position, UserMap }.Changes(Addition),
            new Command("remove", "Removes rules on all nodes.") { Rules, UserMap }.Changes(Removal),
            new Command("set", "Replaces the managed rules on all nodes.") { Rules }.Changes(Replacement),
        }.WithList("Lists the rules in order.", ListAsync);
        group.Subcommands.Single(command => command.Name == "list").Add(UserMap);
        return group;
    }

    private static SettingsRequest Addition(ParseResult parsed) => parsed.GetValue(UserMap)
        ? new() { AddUserMaps = parsed.GetValue(Rules), Position = parsed.GetValue(Position) }
        : new() { AddRules = parsed.GetValue(Rules), Position = parsed.GetValue(Position) };

    private static SettingsRequest Removal(ParseResult parsed) => parsed.GetValue(UserMap)
        ? new() { RemoveUserMaps = parsed.GetValue(Rules) }
        : new() { RemoveRules = parsed.GetValue(Rules) };

    // The group's option can precede this command, as in "access --user-map set".
    private static SettingsRequest Replacement(ParseResult parsed) => parsed.GetValue(UserMap)
        ? throw new PgClusterException(Reason.InvalidArgument, "access set has no --user-map; import a settings file with [pg_ident]")
        : new() { Rules = parsed.GetValue(Rules) };

    private static async Task<int> ListAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        await using var cluster = ConfigurationOptions.Open(parsed);
        if (parsed.GetValue(UserMap))
        {
            Output.Rows(
                parsed, await cluster.Settings.GetUserMapsAsync(cancellationToken), OutputJson.Indented.UserMaps,
                ["Map", "System user", "Database user"], line => [line.Map, line.SystemUser, line.DatabaseUser]);
            return ExitCodes.Done;
        }

        Output.Rows(
            parsed, await cluster.Settings.GetAccessAsync(cancellationToken), OutputJson.Indented.AccessRules,
            ["Position", "Type", "Database", "User", "Address", "Method"],
            r => [r.Position?.ToString(CultureInfo.InvariantCulture) ?? "generated", r.Type, r.Database, r.User, r.Address, r.Method]);
        return ExitCodes.Done;
    }
}

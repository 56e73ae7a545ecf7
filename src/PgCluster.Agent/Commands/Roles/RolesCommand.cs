using System.CommandLine;
using System.Globalization;
using PgCluster.Client;

namespace PgCluster.Agent.Commands;

/// <summary><c>pgcluster roles</c>: plans the replication roles offline, or has the leader adjust them.</summary>
internal static class RolesCommand
{
    public static Command Create()
    {
        var file = new Argument<string>("file")
        {
            Description = "A JSON file with the members, or the output of 'pgcluster nodes --json'. Use - for standard input."
        };
        var voters = new Option<int>("--voters")
        {
            Description = "The number of nodes with the role Voter: the primary and its synchronous candidates.",
            DefaultValueFactory = _ => new RoleRequest().Voters
        };
        var standBys = new Option<int>("--standbys")
        {
            Description = "The number of additional asynchronous standbys (role StandBy).",
            DefaultValueFactory = _ => new RoleRequest().StandBys
        };
        var mode = new Option<RoleMode>("--mode")
        {
            Description = "Whether an offline Voter that no node can replace keeps its role (Strict, the default) or loses it (Relaxed)."
        };
        var handover = new Option<string?>("--handover")
        {
            Description = "Show the role changes that would drain this node."
        };
        var steps = new Option<int>("--max-steps")
        {
            Description = "The maximum number of role changes.",
            DefaultValueFactory = _ => new RoleRequest().MaxSteps
        };
        var plan = new Command(
            "plan", "Calculates which nodes should be synchronous candidates, asynchronous standbys or spares. Works offline.")
        {
            file, voters, standBys, mode, handover, steps
        };
        plan.SetAction(async (parsed, cancellationToken) =>
        {
            var path = parsed.GetValue(file)!;
            var members = path == "-"
                ? OfflineRolePlan.Read(await Console.In.ReadToEndAsync(cancellationToken))
                : await OfflineRolePlan.ReadFileAsync(path, cancellationToken);
            var request = new RoleRequest
            {
                Voters = parsed.GetValue(voters), StandBys = parsed.GetValue(standBys), Mode = parsed.GetValue(mode),
                MaxSteps = parsed.GetValue(steps),
            };
            Print(OfflineRolePlan.Plan(members, request, parsed.GetValue(handover)), parsed.GetValue(ConfigurationOptions.Json));
            return ExitCodes.Done;
        });
        return new Command("roles", "Plans and adjusts the nodes' replication roles.") { plan, Adjust() }.Also("role");
    }

    private static Command Adjust()
    {
        var steps =
            new Option<int>("--max-steps")
            {
                Description = "The maximum number of role changes. Default: as many as in one automatic adjustment."
            };
        var adjust = new Command("adjust", "Adjusts the replication roles now, instead of at the next roles.adjustment_interval.")
        {
            steps, OperationCommand.Why, OperationCommand.DryRun, OperationCommand.Yes,
        };
        adjust.SetAction(async (parsed, cancellationToken) =>
        {
            await using var cluster = ConfigurationOptions.Open(parsed);
            var request = new RoleAdjustmentRequest
            {
                MaxSteps = parsed.GetValue(steps),
                PlanOnly = parsed.GetValue(OperationCommand.DryRun),
                Why = parsed.GetValue(OperationCommand.Why)!,
                Actor = Caller.Name
            };
            Print(await cluster.AdjustRolesAsync(request, cancellationToken), parsed.GetValue(ConfigurationOptions.Json));
            return ExitCodes.Done;
        });
        return adjust;
    }

    private static void Print(RolePlan plan, bool json)
    {
        if (json)
        {
            Output.Json(plan, OutputJson.Indented.RolePlan);
            return;
        }

        foreach (var warning in plan.Warnings)
        {
            Console.Error.WriteLine($"warning: {warning}");
        }

        if (plan.Changes.Count == 0)
        {
            Console.Out.WriteLine("no role changes are needed");
        }
        else
        {
            Output.Table(
                ["Step", "Node", "Change", "Why", "Otherwise"],
                plan.Changes.Select(c => (string[])
                [
                    c.Step.ToString(CultureInfo.InvariantCulture), c.Node,
                    c.Kind == RoleChangeKind.MovePrimary ? "becomes the primary" : $"{c.From} -> {c.To}", c.Why,
                    string.Join(' ', c.Otherwise),
                ]));
        }

        Console.Out.WriteLine();
        Output.Table(
            ["Node", "Role", "Online", "Domain", "Weight", "Why"],
            plan.Members.Select(m => (string[])
            [
                m.Node, m.IsPrimary ? "Primary" : m.After.ToString(), m.IsOnline ? "yes" : "no", m.FailureDomain,
                m.Weight.ToString(CultureInfo.InvariantCulture), m.Why,
            ]));
    }
}

using PgCluster.Engine.Access;

namespace PgCluster.Engine.Features.Clients;

internal enum RouteKind
{
    NodePooler,

    /// <summary>A pooler on an application's host, which may admit only that host.</summary>
    SeparatePooler,

    Address,
}

/// <summary>One way to the primary, as the caller of a check finds it.</summary>
/// <param name="Name">For example "pooler pg01 at 10.0.0.1:6432".</param>
/// <param name="Node">The node at which the route ends; null if that is unknown.</param>
/// <param name="IsLocal">True if it ends on the caller's own machine, so that no firewall is in the way.</param>
internal sealed record RouteTrial(RouteKind Kind, string Name, string? Node, bool IsLocal, ProbeResult Result);

/// <summary>
/// Judges the routes of one site from the caller's machine. A firewall may keep that machine from all poolers on purpose, so a route that
/// it cannot reach fails only if it reaches the pooler of another node.
/// </summary>
internal static class ReachRule
{
    public static IEnumerable<PreflightCheck> Judge(IReadOnlyList<RouteTrial> routes)
    {
        var unreachable = routes.Where(route => route.Result.Outcome == ProbeOutcome.Unreachable).ToList();
        var reached = routes.Except(unreachable).ToList();
        var reachedPooler = reached.Find(route => route is { Kind: RouteKind.NodePooler, IsLocal: false });
        foreach (var route in reached.Where(route => route.Result.Outcome is ProbeOutcome.Failed or ProbeOutcome.Full))
        {
            yield return Problem(CheckStatus.Failed, $"this machine cannot commit through {route.Name}: {route.Result.Detail}",
                "check the network path, and the certificate of that pooler", route.Node);
        }

        var needed = unreachable.FindAll(route => route.Kind != RouteKind.SeparatePooler);
        if (reachedPooler is not null)
        {
            foreach (var route in needed)
            {
                yield return Problem(CheckStatus.Failed,
                    $"this machine reaches {reachedPooler.Name}, but not {route.Name}: {route.Result.Detail}",
                    $"admit the applications and this machine to that address and port in the firewall of {route.Node ?? "every node"}",
                    route.Node);
            }
        }
        else if (needed.Count > 0)
        {
            yield return Problem(CheckStatus.Warning,
                $"this machine cannot reach {ServingRule.Listed(needed.Select(route => route.Name))}, so the applications may not either",
                "admit this machine to the poolers' port, or run the check on a host of an application", null);
        }

        if (reached.Count > 0)
        {
            var verb = reached.TrueForAll(route => route.Result.Outcome == ProbeOutcome.Committed) ? "commits through" : "reaches";
            yield return new(
                ClientCheckup.Probe, CheckStatus.Passed, $"this machine {verb} {ServingRule.Listed(reached.Select(route => route.Name))}");
        }
    }

    /// <summary>Judges an address that follows the primary. Only a login shows that the server at that address accepts writes.</summary>
    /// <param name="reachesServer">False if this machine does not reach the primary at its own address either.</param>
    public static PreflightCheck JudgePrimaryAddress(ProbeRoute route, string primary, ProbeResult result, bool reachesServer)
    {
        var name = $"the virtual address {route}";
        if (result.IsSuccess)
        {
            var verb = result.Outcome == ProbeOutcome.Committed ? "commits" : "reaches the primary";
            return new(ClientCheckup.Probe, CheckStatus.Passed, $"this machine {verb} through {name}");
        }

        if (result.Outcome == ProbeOutcome.Failed)
        {
            return Problem(CheckStatus.Failed, $"this machine cannot write through {name}: {result.Detail}",
                $"check that no host other than {primary} has the address, and that the server's certificate names it", primary);
        }

        if (result.Outcome == ProbeOutcome.Unreachable && reachesServer)
        {
            return Problem(CheckStatus.Failed, $"this machine reaches the primary {primary}, but not {name}: {result.Detail}",
                "correct the problems of the check VirtualAddress, and admit the applications to that address in the firewalls", primary);
        }

        if (result.Outcome == ProbeOutcome.Unreachable)
        {
            return Problem(CheckStatus.Warning, $"this machine cannot reach {name}, so the applications may not either",
                "admit this machine to the servers' port, or run the check on a host of an application", null);
        }

        var cause = result.Outcome == ProbeOutcome.Skipped ? ProbeRule.WithoutPassword : result;
        return Problem(CheckStatus.Warning, $"this machine reaches {name}, but cannot log in to verify the primary: {cause.Detail}",
            cause.Remedy ?? $"admit the role {ProbeRole.Name} from this machine, or run the check on a host of an application", null);
    }

    private static PreflightCheck Problem(CheckStatus status, string evidence, string remedy, string? node) =>
        new(ClientCheckup.Probe, status, evidence, remedy, Reason.PoolerUnreachable) { Node = node };
}

namespace PgCluster.Hosts;

/// <summary>
/// Plans the writing of this host's PgBouncer files: the template from which the proxy renders PgBouncer's configuration, the user list,
/// and the access rules. <see cref="DeclaredPooler"/> decides their content. This class only adds changes and checks to the
/// <see cref="HostPlan"/>, and the caller runs the changes later.
/// </summary>
/// <remarks>
/// A pooler <i>follows the server</i> if its proxy generates the user list and the access rules from those of the primary. Any other pooler
/// has static lists. <see cref="PoolerConversion"/> turns a running pooler with static lists into one that follows the server.
/// </remarks>
internal sealed class PoolerFiles(HostPlan plan, DeclaredPooler declared)
{
    private static string Program => HostPlatform.Paths.PoolerProgram;

    /// <summary>Plans the initial files of a pooler that has no template, because it is new or has lost that file.</summary>
    public async Task PlanFirstAsync(CancellationToken cancellationToken)
    {
        if (declared.HasTemplate)
        {
            return;
        }

        if (!File.Exists(Program))
        {
            plan.Checks.Add(new("Packages", CheckStatus.Failed, $"{plan.Host.Name} has no PgBouncer",
                $"run Add-PgClusterNode {plan.Host.Name} -Install", Reason.MissingProgram));
        }

        plan.Checks.AddRange(declared.CheckFirstFiles());
        if (plan.IsRefused)
        {
            return;
        }

        var files = declared.FirstFiles(await ReadVersionAsync(cancellationToken));

        // PgBouncer may be running with its package's default configuration, so it is stopped before that is replaced. If only the template
        // is missing, it already has the right configuration, and keeps its clients.
        var unitToStop = declared.LacksOnlyTemplate ? null : HostRoles.PoolerUnit;
        plan.Write("pooler", files.Select(plan.Resolve), unitToStop);
    }

    /// <summary>Plans the update of a pooler that already has a template. Files that an administrator has edited are kept.</summary>
    /// <returns>The template that the host will have. Null if it has none yet, if its template was edited, or if PgBouncer is not
    /// installed.</returns>
    public async Task<DeclaredFile?> PlanUpdateAsync(CancellationToken cancellationToken)
    {
        if (!declared.HasTemplate)
        {
            return null;
        }

        // Replace the empty user list that Repair-PgCluster of version 0.4.0 could leave. For any other pooler, this plans nothing.
        if (declared.CheckCertificates() is { } rejection)
        {
            plan.Checks.Add(rejection);
        }

        plan.Write("logins", declared.RepairedLogins().Select(plan.Resolve));

        // If the pooler has static lists but should follow the server, plan its conversion. TryPlanAsync returns false if that could change
        // which clients are admitted.
        var isConverted = declared.AwaitsConversion && await new PoolerConversion(plan, declared.Pooler).TryPlanAsync(cancellationToken);
        if (!isConverted)
        {
            // Warn if the pooler should follow the server but keeps its static lists. Static rules that PgCluster generated are updated.
            plan.Checks.AddRange(declared.CheckFollowing());
            if (declared.RenewedRules() is { } rules)
            {
                plan.Write("rules", [plan.Resolve(rules)]);
            }
        }

        // The template depends on PgBouncer's version, so it cannot be generated without the program. The program can be missing in a dry
        // run (HostOrder.IsPreview), in which the installation of packages that precedes this update is planned but not run.
        if (!File.Exists(Program))
        {
            return null;
        }

        var template = declared.Template(await ReadVersionAsync(cancellationToken), isConverted);
        if (template is not null)
        {
            plan.Write("pooler", [plan.Resolve(template)]);
        }

        return template;
    }

    private async Task<string> ReadVersionAsync(CancellationToken cancellationToken)
    {
        // The output is "PgBouncer 1.18.0", followed by its libraries.
        var output = await plan.RunAsync(new(Program, ["--version"]), cancellationToken);
        return output.Split(' ', '\n')[1];
    }
}

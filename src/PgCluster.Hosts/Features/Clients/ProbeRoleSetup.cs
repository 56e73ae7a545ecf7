using PgCluster.Adapters.PgBouncer;
using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Access;
using PgCluster.Engine.Poolers;

namespace PgCluster.Hosts;

/// <summary>
/// Plans the changes that let the client probe log in: its SQL role on the primary, and its line in a static PgBouncer user list. The
/// password comes from the host's password file.
/// </summary>
internal sealed class ProbeRoleSetup(HostPlan plan)
{
    private const string IsUsableSql = $"""
        SELECT rolcanlogin AND coalesce(rolvaliduntil = 'infinity', true) AND rolconnlimit = -1
        FROM pg_roles WHERE rolname = '{ProbeRole.Name}'
        """;

    private readonly LocalServer _server = new(plan);

    /// <summary>
    /// The psql commands that create or repair the role. Its verifier has one iteration: the password is random and cannot be guessed, so
    /// more iterations would only slow every probe.
    /// </summary>
    public static string Statements(string password) => $"""
        SELECT 'CREATE ROLE {ProbeRole.Name}' WHERE to_regrole('{ProbeRole.Name}') IS NULL \gexec
        ALTER ROLE {ProbeRole.Name} LOGIN NOSUPERUSER NOCREATEDB NOCREATEROLE NOREPLICATION CONNECTION LIMIT -1 VALID UNTIL 'infinity'
          PASSWORD '{ScramVerifier.Of(password, iterations: 1)}';

        """;

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        if (plan.Host.Node is null || plan.Host.Config.Postgres.PasswordFile is not { Length: > 0 } file)
        {
            return;
        }

        var logins = PasswordFile.Logins(plan.Wanted(file).Split('\r', '\n'));
        var password = logins.FirstOrDefault(login => login.User == ProbeRole.Name).Password;
        if (password is null)
        {
            return;
        }

        PlanUserList(password);
        if (await IsMissingAsync(password, cancellationToken))
        {
            // The commit is local, because a repair must not wait for a standby that may be down.
            plan.Add("probe", $"set up the role {ProbeRole.Name}",
                token => _server.QueryAsync("SET synchronous_commit = local;\n" + Statements(password), token));
        }
    }

    /// <summary>
    /// Puts the probe's password into PgBouncer's user list, if that list is static (as in an adopted cluster) and no administrator has
    /// edited the template. A pooler that follows the server needs nothing, because its proxy generates the list from the primary.
    /// </summary>
    public void PlanUserList(string password)
    {
        if (plan.Order.FollowsLogins || plan.Host.OwnPooler is not { } pooler)
        {
            return;
        }

        var template = DurableFile.ReadOrEmpty(pooler.TemplateFile, plan.Account);
        var file = ProductionTemplate.AuthFile(pooler);
        if (!GeneratedTemplate.Matches(template, plan.Host) || GeneratedTemplate.Follows(template, pooler))
        {
            return;
        }

        var users = DurableFile.ReadOrEmpty(file, plan.Account);
        var probeLine = LoginFiles.UserLine(ProbeRole.Name, password);
        if (users.Trim().Length > 0 && !users.Contains(probeLine, StringComparison.Ordinal))
        {
            var others = users.Split('\n').Where(line => !line.StartsWith($"\"{ProbeRole.Name}\"", StringComparison.Ordinal));
            plan.Write("users", [new(file, string.Join('\n', others).TrimEnd('\n') + "\n" + probeLine, plan.Account)]);
            plan.Add("users", $"reload {HostRoles.PoolerUnit}", ReloadPoolerAsync);
        }
    }

    private async Task ReloadPoolerAsync(CancellationToken cancellationToken)
    {
        if ((await plan.Systemd.ShowAsync(HostRoles.PoolerUnit, cancellationToken)).IsActive)
        {
            await plan.Systemd.ChangeAsync(["reload", HostRoles.PoolerUnit], cancellationToken);
        }
    }

    /// <summary>
    /// True if the primary lacks the role, or does not let it log in with this password. False for a standby, and for a server that does
    /// not respond; the check ClientProbe then reports a missing role.
    /// </summary>
    private async Task<bool> IsMissingAsync(string password, CancellationToken cancellationToken)
    {
        try
        {
            if (!await _server.IsRunningAsync(cancellationToken) || !await _server.IsPrimaryAsync(cancellationToken))
            {
                return false;
            }

            return await _server.QueryAsync(IsUsableSql, cancellationToken) != "t"
                || !await _server.AcceptsAsync(new() { [ProbeRole.Name] = password }, cancellationToken);
        }
        catch (PgClusterException)
        {
            return false;
        }
    }
}

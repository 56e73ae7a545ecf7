using PgCluster.Adapters.Postgres;
using PgCluster.Engine.Access;
using PgCluster.Engine.Poolers;

namespace PgCluster.Hosts;

/// <summary>Creates PgCluster's SQL roles, and changes their passwords. The server gets only verifiers, which it may log.</summary>
internal sealed class ServerLoginSetup(HostPlan plan)
{
    // Returns one line of PgBouncer's user list, "role" "verifier", for each unprivileged role that logs in with SCRAM. PgBouncer reserves
    // the name pgbouncer, and a control character in a name could break the line.
    private const string OrdinaryRoles = """
        SELECT format('"%s" "%s"', replace(rolname, '"', '""'), rolpassword) FROM pg_authid
        WHERE rolcanlogin AND NOT rolsuper AND NOT rolreplication AND rolpassword LIKE 'SCRAM%'
          AND rolname <> 'pgbouncer' AND rolname !~ '[[:cntrl:]]'
        """;

    private static readonly TimeSpan ReplayTimeout = TimeSpan.FromMinutes(1);

    private readonly LocalServer _server = new(plan);

    private Dictionary<string, string> Passwords => plan.Order.Passwords;

    public async Task PlanAsync(CancellationToken cancellationToken)
    {
        // Every node gets this order, but only the primary runs the SQL. The standbys receive the change through replication.
        if (await _server.IsPrimaryAsync(cancellationToken) && !await _server.AcceptsAsync(Passwords, cancellationToken))
        {
            plan.Checks.Add(new("AgentPasswords", CheckStatus.Warning, "the primary has other passwords than the cluster directory"));
            plan.Add("roles", $"set the password of {string.Join(", ", Passwords.Keys)}", token => _server.QueryAsync(
                $"BEGIN;\n{string.Concat(Passwords.Select(login => Statements(login.Key, login.Value)))}COMMIT;", token));
        }

        if (plan.Order.Task == HostTask.ChangePasswords)
        {
            await PlanPasswordFilesAsync(cancellationToken);
        }
        else if (plan.Order.Task == HostTask.Adopt)
        {
            await new ServerAccessSetup(plan).PlanAsync(cancellationToken);
            await PlanFirstUserListAsync(cancellationToken);
        }
    }

    private async Task PlanPasswordFilesAsync(CancellationToken cancellationToken)
    {
        var isStreaming = await _server.QueryAsync("SELECT status FROM pg_stat_wal_receiver", cancellationToken) == "streaming";
        var files = plan.Order.Files.Select(file => new HostFile(file.Path, file.Content, plan.Account));

        // A standby that does not stream gets the password file first, because it needs the new password to connect and receive the change.
        // A streaming server gets the file only after the change has arrived.
        if (!isStreaming)
        {
            plan.Write("files", files);
        }

        plan.Add("replay", "wait until the server has the new passwords", WaitForPasswordsAsync);
        if (isStreaming)
        {
            plan.Write("files", files);
        }

        if (Passwords.TryGetValue(ProbeRole.Name, out var password))
        {
            new ProbeRoleSetup(plan).PlanUserList(password);
        }

        plan.Add("sessions", "terminate the sessions of these roles from other hosts", TerminateSessionsAsync);
    }

    /// <summary>The pooler of an adopted server starts with that server's ordinary roles.</summary>
    private async Task PlanFirstUserListAsync(CancellationToken cancellationToken)
    {
        if (plan.Host.OwnPooler is not { } pooler)
        {
            return;
        }

        var file = ProductionTemplate.AuthFile(pooler);
        if (string.IsNullOrWhiteSpace(DurableFile.ReadOrEmpty(file, plan.Account)))
        {
            var users = await _server.QueryAsync(OrdinaryRoles, cancellationToken);
            plan.Write("users", [new(file, users + "\n", plan.Account)]);
        }
    }

    /// <summary>
    /// The psql commands that create a role if it is missing, and set its password. \gexec runs the text that the SELECT returns, which
    /// stands in for the CREATE ROLE IF NOT EXISTS that PostgreSQL lacks.
    /// </summary>
    private string Statements(string name, string password)
    {
        if (name == ProbeRole.Name)
        {
            return ProbeRoleSetup.Statements(password);
        }

        var role = NewServerAccess.Quote(name);
        var database = NewServerAccess.Quote(plan.Host.Config.Postgres.Database);
        return $"""
            SELECT {LocalServer.Literal($"CREATE ROLE {role}")} WHERE to_regrole({LocalServer.Literal(role)}) IS NULL \gexec
            ALTER ROLE {role} LOGIN PASSWORD '{ScramVerifier.Of(password)}';
            {(plan.Order.Task == HostTask.Adopt ? $"ALTER ROLE {role} SUPERUSER REPLICATION;" : "")}
            {(plan.Order.Task == HostTask.CreateApplication ? $"ALTER DATABASE {database} OWNER TO {role};" : "")}

            """;
    }

    private Task WaitForPasswordsAsync(CancellationToken cancellationToken) => plan.Time.UntilAsync(
        ReplayTimeout,
        async () => await _server.AcceptsAsync(Passwords, cancellationToken)
            ? null
            : new(Reason.StepTimeout, "the server has not replayed the change of the passwords; check its replication"),
        cancellationToken);

    private async Task TerminateSessionsAsync(CancellationToken cancellationToken)
    {
        var roles = string.Join(", ", Passwords.Keys.Select(LocalServer.Literal));
        var nodes = string.Join(", ", plan.Host.Config.Nodes.Select(node => LocalServer.Literal(node.Host)));
        await _server.QueryAsync(
            $"""
            SELECT pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE usename IN ({roles}) AND host(client_addr) NOT IN ('127.0.0.1', '::1', {nodes})
            """,
            cancellationToken);
    }
}

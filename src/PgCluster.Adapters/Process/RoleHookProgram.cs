using PgCluster.Engine.Replication;

namespace PgCluster.Adapters.Process;

/// <summary>The program of <c>roles.hook</c>: it reads the plan of the round as JSON from standard input.</summary>
internal sealed class RoleHookProgram : IRoleHook
{
    private readonly RolesConfig _roles;
    private readonly TimeProvider _time;

    private RoleHookProgram(RolesConfig roles, TimeProvider time)
    {
        _roles = roles;
        _time = time;
    }

    /// <summary>Null when no hook is configured.</summary>
    public static RoleHookProgram? Of(RolesConfig roles, TimeProvider time) =>
        roles.Hook.Count == 0 ? null : new RoleHookProgram(roles, time);

    public Task RunAsync(RolePlan plan, CancellationToken cancellationToken)
    {
        var command = new ProgramCommand(_roles.Hook[0], [.. _roles.Hook.Skip(1)])
        {
            Input = RolePlanJson.ToJson(plan),
            MayLeaveChildren = true,
        };
        using var rights = ConfiguredRights.ToRun(command.FileName);
        return ProgramRunner.RunCheckedAsync(command, Reason.InvalidConfiguration, _roles.HookTimeout, _time, cancellationToken);
    }
}

using Npgsql;

namespace PgCluster.Switchover;

/// <summary>
/// Lets the target of a run take writes just before the cutover, and takes that back. It waits for no reader of the target.
/// </summary>
internal sealed class TargetOpening(SwitchoverDatabases databases, SwitchoverCatalog catalog, SwitchoverDefinition definition, Guid runId)
{
    // Waits for a transaction of this class whose answer was lost.
    private const string Begin = "BEGIN; SELECT FROM pgcluster_switchover.state FOR UPDATE";

    private bool _isTried;

    // In a rollback, the state that the target had as the database that was left.
    private SwitchoverStateRow? _left;

    /// <summary>Mutes the triggers that would act on carried rows or on the run's DDL.</summary>
    internal Task MuteAsync(CancellationToken cancellationToken) =>
        Sql.OnAsync(databases.Target, target => MuteAsync(target, cancellationToken), cancellationToken);

    internal Task<string> OpenAsync(CancellationToken cancellationToken) => Sql.OnAsync(databases.Target, async target =>
    {
        _isTried = true;
        await Sql.ExecuteAsync(target, Begin, cancellationToken).ConfigureAwait(false);
        if (await SwitchoverObjects.ReadAsync(target, cancellationToken).ConfigureAwait(false) is { } left
            && (left.WasLeft || definition.Rollback))
        {
            // An interrupted rollback may have opened it already.
            _left = left;
            await NewTableRefusal.EndAsync(target, cancellationToken).ConfigureAwait(false);
            await RefusalTriggers.AllowAsync(target, cancellationToken).ConfigureAwait(false);
            await SwitchoverObjects.MoveAsync(target, left.Pointer, SwitchoverPointer.Idle, cancellationToken).ConfigureAwait(false);
        }

        await SwitchoverObjects.DefineAsync(target, runId, (definition with { Arrived = true }).ToJson(), cancellationToken)
            .ConfigureAwait(false);
        await ReplicaTriggers.RestoreAsync(target, cancellationToken).ConfigureAwait(false);
        await EventTriggers.RestoreAsync(target, cancellationToken).ConfigureAwait(false);
        await Sql.ExecuteAsync(target, "COMMIT", cancellationToken).ConfigureAwait(false);
        return _left is null ? "the target accepts writes" : "the target accepts writes again";
    }, cancellationToken);

    /// <summary>Can be repeated.</summary>
    internal Task<string> CloseAsync(CancellationToken cancellationToken) =>
        !_isTried ? Task.FromResult("the target was not changed") : Sql.OnAsync(
            databases.Target,
            async target =>
            {
                await Sql.ExecuteAsync(target, Begin, cancellationToken).ConfigureAwait(false);
                await MuteAsync(target, cancellationToken).ConfigureAwait(false);
                if (_left is { } left
                    && await SwitchoverObjects.ReadAsync(target, cancellationToken).ConfigureAwait(false) is { WasLeft: false })
                {
                    var message = RefusalTriggers.MessageFor(databases.SourceUri);
                    var relations = await RefusalTriggers.RelationsAsync(target, catalog.Tables, cancellationToken).ConfigureAwait(false);
                    await NewTableRefusal.BeginAsync(target, definition.Options, message, cancellationToken).ConfigureAwait(false);
                    await RefusalTriggers.RefuseAsync(target, relations, message, cancellationToken).ConfigureAwait(false);
                    await SwitchoverObjects.MoveAsync(target, SwitchoverPointer.Idle, SwitchoverPointer.UseNextDb, cancellationToken)
                        .ConfigureAwait(false);
                    await SwitchoverObjects.DefineAsync(target, runId, left.Definition, cancellationToken).ConfigureAwait(false);
                }

                await Sql.ExecuteAsync(target, "COMMIT", cancellationToken).ConfigureAwait(false);
                _isTried = false;
                return _left is null ? "no client was redirected to the target" : "the target rejects writes again";
            },
            cancellationToken);

    private async Task<int> MuteAsync(NpgsqlConnection target, CancellationToken cancellationToken)
    {
        await EventTriggers.MuteAsync(target, cancellationToken).ConfigureAwait(false);
        return await ReplicaTriggers.MuteAsync(target, definition.Options, cancellationToken).ConfigureAwait(false);
    }
}

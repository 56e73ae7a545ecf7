namespace PgCluster.Engine.Switchover;

/// <summary>An object of a schema, as far as it takes to see that it has changed in its own database.</summary>
/// <param name="Name">Kind and name.</param>
/// <param name="Digest">Differs when its definition does.</param>
/// <param name="ShapesRows">True for a table, column or key: what was copied before its change cannot be gone on with.</param>
public sealed record SchemaObject(string Name, string Digest, bool ShapesRows);

/// <summary>What has changed in the source's schema since a run began. Neither engine carries that.</summary>
/// <param name="Names">Each object with what happened to it.</param>
/// <param name="NeedsReset">True when the copy has to begin anew.</param>
public sealed record SchemaChanges(IReadOnlyList<string> Names, bool NeedsReset)
{
    private const int Listed = 8;

    /// <summary>What to do about them.</summary>
    public string Remedy => NeedsReset
        ? "Reset-PgSwitchover, and start again while no migration runs"
        : "make the same change on the target; Start-PgSwitchover then goes on with what was copied";

    /// <summary>Compares two looks at one database; null when they are the same.</summary>
    public static SchemaChanges? Between(IReadOnlyList<SchemaObject> before, IReadOnlyList<SchemaObject> now)
    {
        var (was, are) = (before.Select(o => o.Name).ToHashSet(), now.Select(o => o.Name).ToHashSet());

        // Tables first: a new one brings columns and indexes that would fill the message.
        var changed = now.Except(before).Concat(before.Except(now)).DistinctBy(o => o.Name)
            .OrderBy(o => (!o.Name.StartsWith("table ", StringComparison.Ordinal), !o.ShapesRows)).ThenBy(o => o.Name, StringComparer.Ordinal).ToList();
        return changed.Count == 0 ? null : new(
            [.. changed.Select(o => $"{o.Name} {(!was.Contains(o.Name) ? "is new" : are.Contains(o.Name) ? "was changed" : "is gone")}")], changed.Exists(o => o.ShapesRows));
    }

    /// <summary>As the error that ends a run.</summary>
    public PgClusterException ToError() => new(
        Reason.SchemaChanged, $"the source's schema changed during the run: {string.Join(", ", Names.Take(Listed))}{(Names.Count > Listed ? " and more" : "")} -- {Remedy}");
}

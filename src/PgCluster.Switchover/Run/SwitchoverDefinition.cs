using System.Text.Json;

namespace PgCluster.Switchover;

/// <summary>
/// What both databases remember of a switchover, so that another process can show it, go on with it or take the way back. Never a secret.
/// </summary>
/// <param name="Options">What was asked for; the URIs without passwords.</param>
/// <param name="Engine">The engine of the last run; Auto before the first.</param>
/// <param name="Rollback">True when the last run was a rollback.</param>
internal sealed record SwitchoverDefinition(SwitchoverOptions Options, SwitchoverEngine Engine, bool Rollback = false)
{
    /// <summary>The id of the database that the run leads to; null before the first run, and where an earlier version wrote this.</summary>
    public Guid? TargetId { get; init; }

    /// <summary>The timeline of the target when the copy began; null when unknown.</summary>
    public string? TargetTimeline { get; init; }

    /// <summary>True in the database that the run led to: there it is no run to go on with.</summary>
    public bool Arrived { get; init; }

    /// <summary>Whether what a run of another definition has copied can be gone on with: the same tables, carried the same way.</summary>
    /// <param name="other">The definition of the interrupted run.</param>
    public bool CanResumeFrom(SwitchoverDefinition? other) => other is { Rollback: false } && !Rollback && other.Engine == Engine
        && other.Options.Schemas.SequenceEqual(Options.Schemas) && other.Options.ExcludedTables.SequenceEqual(Options.ExcludedTables);

    public string ToJson() => JsonSerializer.Serialize(this, SwitchoverJson.Default.SwitchoverDefinition);

    /// <summary>Reads <see cref="ToJson"/>'s text; null when it is not that.</summary>
    public static SwitchoverDefinition? FromJson(string? json) => SwitchoverJson.Read(json, SwitchoverJson.Default.SwitchoverDefinition);
}

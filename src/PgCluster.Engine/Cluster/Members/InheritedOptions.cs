namespace PgCluster.Engine.Cluster;

/// <summary>The options that an adoption has taken over from the former manager. Each applies while the file has its default.</summary>
/// <param name="Mode">synchronous.mode.</param>
/// <param name="Standbys">synchronous.standbys.</param>
/// <param name="Method">synchronous.method.</param>
/// <param name="ExternalSlots">rejoin.external_slots.</param>
internal sealed record InheritedOptions(SynchronousMode Mode, int Standbys, SynchronousMethod Method, IReadOnlyList<string> ExternalSlots)
    : IJsonRecord
{
    public ClusterConfig ApplyTo(ClusterConfig file)
    {
        var config = file.Synchronous.Mode != SynchronousMode.Manual || Mode == SynchronousMode.Manual ? file : file with
        {
            Synchronous = file.Synchronous with { Mode = Mode, Standbys = Standbys, Method = Method },
            Roles = file.Roles with { Voters = Math.Max(file.Roles.Voters, Standbys + 1) },
        };
        return file.Rejoin.ExternalSlots.Count > 0
            ? config
            : config with { Rejoin = file.Rejoin with { ExternalSlots = [.. ExternalSlots] } };
    }

    /// <summary>Null for a text that is not such a record, or has a value that a file could not have.</summary>
    public static InheritedOptions? FromJson(string? json) =>
        EngineJson.Read(json, EngineJson.Default.InheritedOptions) is { Standbys: > 0, ExternalSlots: not null } options
        && ConfigKinds.SlotNames.Parse(string.Join(',', options.ExternalSlots), null).Expected is null
            ? options
            : null;
}

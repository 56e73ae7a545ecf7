namespace PgCluster.Engine.Cluster;

/// <summary>The options that an adoption has taken over from the former manager. Each applies while the file has its default.</summary>
/// <param name="Mode">synchronous.mode.</param>
/// <param name="Standbys">synchronous.standbys.</param>
/// <param name="Method">synchronous.method.</param>
/// <param name="ExternalSlots">rejoin.external_slots.</param>
internal sealed record InheritedOptions(SynchronousMode Mode, int Standbys, SynchronousMethod Method, IReadOnlyList<string> ExternalSlots)
    : IJsonRecord
{
    /// <summary>The logical slots that the former manager has copied to the standbys; null for none.</summary>
    public IReadOnlyList<string>? CopiedSlots { get; init; }

    public ClusterConfig ApplyTo(ClusterConfig file)
    {
        var config = file;

        // Manual is the default of synchronous.mode.
        if (file.Synchronous.Mode == SynchronousMode.Manual && Mode != SynchronousMode.Manual)
        {
            config = config with
            {
                Synchronous = file.Synchronous with { Mode = Mode, Standbys = Standbys, Method = Method },
                Roles = file.Roles with { Voters = Math.Max(file.Roles.Voters, Standbys + 1) },
            };
        }

        if (file.Rejoin.ExternalSlots.Count == 0)
        {
            config = config with { Rejoin = file.Rejoin with { ExternalSlots = [.. ExternalSlots] } };
        }

        return config;
    }

    /// <summary>Null for a text that is not such a record, or has a value that a file could not have.</summary>
    public static InheritedOptions? FromJson(string? json)
    {
        if (EngineJson.Read(json, EngineJson.Default.InheritedOptions) is not { Standbys: > 0, ExternalSlots: not null } options)
        {
            return null;
        }

        var hasValidSlotNames = ConfigKinds.SlotNames.Parse(string.Join(',', options.ExternalSlots), directory: null).IsValid;
        return hasValidSlotNames ? options : null;
    }
}

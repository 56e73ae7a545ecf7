namespace PgCluster.Engine.Features.MajorUpgrade;

/// <summary>The values of <see cref="UpgradeFiles.Stage"/>, in their order.</summary>
internal static class UpgradeStages
{
    /// <summary>The primary has an empty data directory of the new version.</summary>
    public const string Prepared = "prepared";

    /// <summary>The new directory is incomplete. On the primary, pg_upgrade may be running, or may have disabled the old one.</summary>
    public const string Linking = "linking";

    /// <summary>The new directory is complete and on disk. It shares its relation files with the old one.</summary>
    public const string Linked = "linked";

    /// <summary>The rollback node has seen the cutover.</summary>
    public const string Kept = "kept";

    /// <summary>The directories are being exchanged, and the new version has not run.</summary>
    public const string Swapping = "swapping";

    /// <summary>The new directory is the data directory.</summary>
    public const string Installed = "installed";

    /// <summary>Whichever directory is not the data directory can be removed.</summary>
    public const string Obsolete = "obsolete";
}

/// <summary>A node's second data directory, as recorded on its own disk.</summary>
/// <param name="Id">The upgrade.</param>
/// <param name="Stage">One of <see cref="UpgradeStages"/>.</param>
internal sealed record UpgradeFiles(string Id, int From, int To, string Stage)
{
    /// <summary>A digest of the directory's pg_control when it was linked. Any start of a server changes that file.</summary>
    public string? OldControl { get; init; }

    /// <inheritdoc cref="OldControl"/>
    public string? NewControl { get; init; }

    /// <summary>On the rollback node, the cluster's incarnation after the cutover. An etcd that shows less was reverted.</summary>
    public int? Incarnation { get; init; }

    /// <summary>True while the agent must not start the server of either version.</summary>
    internal bool BlocksStart => Stage is not (UpgradeStages.Prepared or UpgradeStages.Installed or UpgradeStages.Obsolete);
}

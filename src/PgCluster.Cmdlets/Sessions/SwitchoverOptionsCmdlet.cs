using System.Management.Automation;

namespace PgCluster.Cmdlets;

/// <summary>Base of the cmdlets that take the options of a database move.</summary>
[Ignores(nameof(TargetUriForSource), With = nameof(NoWayBack))]
public abstract class SwitchoverOptionsCmdlet : SwitchoverCmdlet
{
    private static readonly string[] OptionNames =
    [
        nameof(Engine), nameof(Stop), nameof(Schema), nameof(ExcludeTable), nameof(CopySchema), nameof(TruncateTarget), nameof(Verify),
        nameof(Jobs), nameof(MaxLag),
        nameof(NoWayBack), nameof(CopyRoles), nameof(SourceUriForTarget), nameof(TargetUriForSource), nameof(NoOwner), nameof(Accept),
    ];

    /// <summary>
    /// The replication method. <c>Logical</c> uses a PostgreSQL publication and subscription. <c>Changelog</c> uses triggers that record
    /// the keys of changed rows. <c>Auto</c> selects <c>Logical</c> if both servers support it.
    /// </summary>
    [Parameter]
    [Choice]
    public SwitchoverEngine Engine { get; set; }

    /// <summary>
    /// How writes are stopped for the cutover. <c>Pooler</c> pauses the poolers of a connected cluster and repoints them to the target.
    /// <c>Gate</c> pauses and redirects applications that use the <c>PgCluster.Switchover</c> library. <c>ReadOnly</c> pauses no clients,
    /// and the source rejects writes after the cutover.
    /// </summary>
    [Parameter]
    [Choice]
    public SwitchoverStop Stop { get; set; }

    /// <summary>The schemas to include. The default is all schemas except the system schemas.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] Schema { get; set; } = [];

    /// <summary>The tables to exclude, as <c>schema.table</c>. You can use <c>*</c> and <c>?</c> as wildcards.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string[] ExcludeTable { get; set; } = [];

    /// <summary>
    /// Copies the schema with <c>pg_dump</c>. Without this switch, the target must already have the same schema, or the move is refused.
    /// </summary>
    [Parameter]
    public SwitchParameter CopySchema { get; set; }

    /// <summary>Creates the SQL roles that are missing on the target server, with their passwords, memberships and settings.</summary>
    [Parameter]
    public SwitchParameter CopyRoles { get; set; }

    /// <summary>Assigns every object to the SQL role of <c>-TargetUri</c> instead of its owner in the source.</summary>
    [Parameter]
    public SwitchParameter NoOwner { get; set; }

    /// <summary>Preflight checks that may fail without blocking the move.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    [Choice(IsList = true)]
    public SwitchoverRisk[] Accept { get; set; } = [];

    /// <summary>Truncates target tables that contain rows. Without this switch, rows in the target block the move.</summary>
    [Parameter]
    public SwitchParameter TruncateTarget { get; set; }

    /// <summary>
    /// How much data is compared before the cutover. <c>Sample</c> compares row counts, all rows of tables up to 16 MiB, and one in 100
    /// rows of larger tables. <c>Full</c> compares every row. <c>None</c> compares no rows.
    /// </summary>
    [Parameter]
    [Choice]
    public SwitchoverVerify Verify { get; set; } = SwitchoverVerify.Sample;

    /// <summary>The number of tables, or parts of large tables, to copy in parallel.</summary>
    [Parameter]
    [ValidateRange(1, 64)]
    [Number]
    public int Jobs { get; set; } = 2;

    /// <summary>
    /// The maximum lag of the target at the moment when writes are stopped. The unit is bytes of WAL for the <c>Logical</c> engine, and
    /// rows of the change log for the <c>Changelog</c> engine.
    /// </summary>
    [Parameter]
    [ValidateRange(1L, long.MaxValue)]
    [Number(IsSize = true)]
    public long MaxLag { get; set; } = 1_000_000;

    /// <summary>Disables reverse replication after the cutover. A rollback is then impossible.</summary>
    [Parameter]
    public SwitchParameter NoWayBack { get; set; }

    /// <summary>
    /// The URI that the target server uses to connect to the source, if it differs from <c>-SourceUri</c>. Applies to the <c>Logical</c>
    /// engine.
    /// </summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? SourceUriForTarget { get; set; }

    /// <summary>
    /// The URI that the source server uses to connect to the target, if it differs from <c>-TargetUri</c>. Applies to reverse replication
    /// with the <c>Logical</c> engine.
    /// </summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? TargetUriForSource { get; set; }

    /// <summary>True when one of the options is given on the command line.</summary>
    private protected bool OptionsAreGiven => OptionNames.Any(MyInvocation.BoundParameters.ContainsKey);

    /// <summary>The options as given.</summary>
    private protected SwitchoverOptions Options => new()
    {
        SourceUri = SourceUri,
        TargetUri = TargetUri,
        SourceUriForTarget = SourceUriForTarget,
        TargetUriForSource = TargetUriForSource,
        Engine = Engine,
        Stop = Stop,
        Schemas = Schema,
        ExcludedTables = ExcludeTable,
        CopySchema = CopySchema,
        CopyRoles = CopyRoles,
        NoOwner = NoOwner,
        Accept = Accept,
        TruncateTarget = TruncateTarget,
        Verify = Verify,
        Jobs = Jobs,
        MaxLag = MaxLag,
        WayBack = !NoWayBack,
    };
}

using System.Text.Json.Serialization;

namespace PgCluster;

/// <summary>The value of a PostgreSQL setting on the nodes that agree on it. Secret values are masked.</summary>
public sealed record ClusterSetting
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The setting's name, in lower case.</summary>
    public required string Name { get; init; }

    /// <summary>The value in force, without the overrides of roles and databases.</summary>
    public required string Value { get; init; }

    /// <summary>
    /// <see cref="Value"/> for comparisons: a Boolean, a number, a number of bytes, a <see cref="TimeSpan"/> or a string.
    /// </summary>
    [JsonIgnore]
    public object TypedValue => SettingValue.Parse(Value, Type, Unit);

    /// <summary>The type in pg_settings: bool, integer, real, enum or string. Null if no loaded module defines the setting.</summary>
    public string? Type { get; init; }

    /// <summary>The unit of a value that has none, such as 8kB or ms; null if the setting is not a size or a duration.</summary>
    public string? Unit { get; init; }

    /// <summary>Where the value comes from.</summary>
    public required SettingSource Source { get; init; }

    /// <summary>The nodes that have this value from this source.</summary>
    public required IReadOnlyList<string> Nodes { get; init => field = ValueList.Of(value); }

    /// <summary>True when another node has a different value.</summary>
    public bool Differs { get; init; }

    /// <summary>The value that the cluster stores for these nodes; null when it does not manage the setting.</summary>
    public string? ManagedValue { get; init; }

    /// <summary>The value after the next restart; null when no restart is pending.</summary>
    public string? PendingValue { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Name} = {Value}";
}

/// <summary>The source of a setting's value.</summary>
public enum SettingSource
{
    /// <summary>The default of PostgreSQL.</summary>
    Default = 0,

    /// <summary>postgresql.conf, or a file of the administrator that it includes.</summary>
    File,

    /// <summary>The cluster's value for all nodes.</summary>
    Cluster,

    /// <summary>The cluster's value for this node.</summary>
    Node,

    /// <summary>postgresql.auto.conf.</summary>
    AlterSystem,

    /// <summary>The postmaster's command line.</summary>
    CommandLine,
}

/// <summary>The planned change of one setting, pg_hba.conf rule or pg_ident.conf line on one node. Secret values are masked.</summary>
/// <param name="Node">The node's name.</param>
/// <param name="Name">The setting's name, pg_hba for a rule, or pg_ident for a line of a user name map.</param>
/// <param name="OldValue">The value in force; empty for an added rule.</param>
/// <param name="NewValue">The value after the change; empty for a removed rule.</param>
/// <param name="Action">What the node needs to use the new value.</param>
public sealed record SettingChange(string Node, string Name, string OldValue, string NewValue, SettingAction Action)
{
    /// <summary>The node's position in the rollout, starting at 1. With restarts, it is the order of the restarts.</summary>
    public int Order { get; init; }

    /// <summary>The source that overrules the requested value on this node; null when none does.</summary>
    public SettingSource? OverruledBy { get; init; }

    /// <inheritdoc/>
    public override string ToString() => $"{Name} on {Node}: {OldValue} -> {NewValue}";
}

/// <summary>What a node needs to use a new value.</summary>
public enum SettingAction
{
    /// <summary>Nothing, because the value in force does not change.</summary>
    None = 0,

    /// <summary>A reload.</summary>
    Reload,

    /// <summary>A restart.</summary>
    Restart,
}

/// <summary>A difference between a settings file, the cluster's stored settings and its nodes. Secret values are masked.</summary>
/// <param name="Name">The setting's name, pg_hba or pg_ident; empty when the difference concerns the whole node.</param>
/// <param name="Node">The node's name; empty for the whole cluster.</param>
/// <param name="Expected">The expected value; empty for none.</param>
/// <param name="Actual">The actual value; empty for none.</param>
/// <param name="Cause">Why the values differ.</param>
public sealed record SettingDifference(string Name, string Node, string Expected, string Actual, string Cause)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Name} {Node}: {Cause}";
}

/// <summary>A rule of pg_hba.conf. Secret options are masked.</summary>
public sealed record ClusterAccessRule
{
    /// <summary>The cluster's name.</summary>
    public required string Cluster { get; init; }

    /// <summary>The position among the managed rules, starting at 1; null for a rule that is generated from the members.</summary>
    public int? Position { get; init; }

    /// <summary>The connection type, such as hostssl.</summary>
    public required string Type { get; init; }

    /// <summary>The databases, joined by commas.</summary>
    public required string Database { get; init; }

    /// <summary>The roles, joined by commas.</summary>
    public required string User { get; init; }

    /// <summary>The client's network or host name; empty for the type local.</summary>
    public required string Address { get; init; }

    /// <summary>The authentication method, with its options.</summary>
    public required string Method { get; init; }

    /// <summary>The whole line.</summary>
    public required string Rule { get; init; }

    /// <inheritdoc/>
    public override string ToString() => Rule;
}

namespace PgCluster.Engine.Switchover;

/// <summary>A setting or right of a database itself.</summary>
/// <param name="Name">What it is, without its value.</param>
/// <param name="Command">The statement that sets it, up to the database's name; empty for one that holds on the whole server.</param>
/// <param name="Value">The rest of that statement. May be a secret.</param>
public sealed record DatabaseSetting(string Name, string Command, string Value)
{
    /// <summary>Whether a run sets it: what the target has a value of its own for stays.</summary>
    public bool IsBroughtTo(IEnumerable<DatabaseSetting> target) => Command.Length > 0 && target.All(s => s.Name != Name);

    /// <inheritdoc/>
    public override string ToString() => Name;
}

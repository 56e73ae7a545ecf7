namespace PgCluster.Engine.Health;

/// <summary>Validates the name of a standalone observer.</summary>
internal static class ObserverName
{
    /// <summary>Refuses a name that is invalid in a key, or that an agent uses. Two observers with one key would share a vote.</summary>
    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>.</exception>
    public static void Check(string name, ClusterConfig config)
    {
        if (name.Length is 0 or > 63 || !name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_'))
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                $"'{name}' is not a valid observer name; use 1 to 63 letters, digits, dots, hyphens and underscores") { Target = name };
        }

        if (config.Nodes.Any(n => n.Name == name))
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                $"'{name}' is the name of a node; choose another name for the observer") { Target = name };
        }
    }
}

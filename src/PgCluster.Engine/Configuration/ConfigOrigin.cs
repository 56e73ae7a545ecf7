using System.Globalization;

namespace PgCluster.Engine.Configuration;

/// <summary>The source of a value, in ascending order of precedence.</summary>
internal enum ConfigSource
{
    /// <summary>The option is not set.</summary>
    Default = 0,

    File,

    Environment,

    /// <summary>A flag of the command line, or a parameter of a cmdlet.</summary>
    Flag,
}

/// <summary>The source and location of a value.</summary>
/// <param name="Name">The file, variable or flag; empty for a default.</param>
/// <param name="Position">The place in the file.</param>
internal sealed record ConfigOrigin(ConfigSource Source, string Name, SourcePosition Position)
{
    public static ConfigOrigin Default { get; } = new(ConfigSource.Default, "", default);

    /// <summary>file:line:column, the variable, the flag, or the word default.</summary>
    public override string ToString() => Source switch
    {
        ConfigSource.Default => "default",
        ConfigSource.File => string.Create(CultureInfo.InvariantCulture, $"{Name}:{Position.Line}:{Position.Column}"),
        _ => Name,
    };
}

/// <summary>Where each value of a configuration came from, by path.</summary>
internal sealed class ConfigOrigins
{
    readonly Dictionary<string, ConfigOrigin> _origins = new(StringComparer.Ordinal);

    /// <summary>The origin of one value.</summary>
    /// <param name="path">For example failover.pause_timeout, or nodes[0].port.</param>
    public ConfigOrigin this[string path]
    {
        get => _origins.GetValueOrDefault(path, ConfigOrigin.Default);
        internal set => _origins[path] = value;
    }
}

using System.CommandLine;

namespace PgCluster.Agent.Commands;

/// <summary>Options that are a duration, typed as at the cmdlets: 30 is 30 seconds, like 30s and 00:00:30.</summary>
internal static class DurationOption
{
    public static Option<TimeSpan?> Create(string name, string description) => new(name)
    {
        Description = description,
        CustomParser = result =>
        {
            var text = result.Tokens.Count == 1 ? result.Tokens[0].Value : "";
            if (DurationText.TryReadTyped(text) is { } duration)
            {
                return duration;
            }

            result.AddError($"invalid value '{text}' for {name}; {DurationText.Expected}");
            return null;
        },
    };
}

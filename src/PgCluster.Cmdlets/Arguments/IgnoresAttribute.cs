using System.Management.Automation;
using System.Reflection;

namespace PgCluster.Cmdlets;

/// <summary>Declares that parameters have no effect in some calls. Such a call gets a warning.</summary>
/// <param name="parameters">The names of the parameters.</param>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true)]
internal sealed class IgnoresAttribute(params string[] parameters) : Attribute
{
    public IReadOnlyList<string> Parameters { get; } = parameters;

    /// <summary>The parameter that makes them ineffective.</summary>
    public string? With { get; set; }

    /// <summary>The parameter that they need.</summary>
    public string? Without { get; set; }

    /// <summary>Call it on the pipeline thread, before the first record.</summary>
    public static void Warn(PSCmdlet cmdlet)
    {
        foreach (var rule in cmdlet.GetType().GetCustomAttributes<IgnoresAttribute>())
        {
            foreach (var name in rule.Parameters.Where(name => IsGiven(cmdlet, name)))
            {
                if (rule.With is { } other && IsGiven(cmdlet, other))
                {
                    cmdlet.WriteWarning($"-{name} has no effect with -{other}.");
                }

                if (rule.Without is { } needed && !IsGiven(cmdlet, needed))
                {
                    cmdlet.WriteWarning($"-{name} has no effect without -{needed}.");
                }
            }
        }
    }

    private static bool IsGiven(PSCmdlet cmdlet, string name) =>
        cmdlet.MyInvocation.BoundParameters.GetValueOrDefault(name) is not (null or SwitchParameter { IsPresent: false });
}

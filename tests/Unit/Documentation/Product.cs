using System.Management.Automation;
using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using PgCluster.Cmdlets;
using PgCluster.Tests.Unit.Architecture;

namespace PgCluster.Tests.Unit.Documentation;

/// <param name="Labels">Without those that every metric of a daemon has.</param>
sealed record Metric(string Name, string Type, IReadOnlyList<string> Labels, IReadOnlyList<string> Daemons, string Help);

/// <summary>The names that the product has, read from its assemblies and sources.</summary>
static partial class Product
{
    static readonly Dictionary<string, string> MetricEndpoints = new(StringComparer.Ordinal)
    {
        ["agent"] = "MetricsEndpoint",
        ["proxy"] = "ProxyEndpoints",
        ["observer"] = "ObserverEndpoints",
    };

    /// <summary>Each cmdlet with its parameters and their aliases, without PowerShell's common parameters.</summary>
    public static IReadOnlyDictionary<string, HashSet<string>> Cmdlets => field ??= ReadCmdlets();

    public static IReadOnlyList<LoggerMessageAttribute> LogEvents => field ??=
    [
        .. SourceTree.Files("src", "*.csproj").Select(Path.GetFileNameWithoutExtension)
            .Select(project => Assembly.Load(project == "PgCluster.Agent" ? "pgcluster" : project!))
            .SelectMany(assembly => assembly.DefinedTypes).SelectMany(type => type.DeclaredMethods)
            .Select(method => method.GetCustomAttribute<LoggerMessageAttribute>(inherit: false)).OfType<LoggerMessageAttribute>()
            .OrderBy(e => e.EventId),
    ];

    public static IReadOnlyList<Metric> Metrics => field ??= MetricsOf(Document.Sources);

    /// <summary>
    /// The names of checks: in a file that creates checks, every string that is one word in PascalCase, and every SwitchoverRisk that is
    /// used as a name. The cmdlets and the reports only display checks.
    /// </summary>
    public static SortedSet<string> CheckNamesOf(IEnumerable<Document> sources) => new(
        sources.Where(source => CreatesChecks.IsMatch(source.Text) && !DisplaysChecks.IsMatch(source.Path))
            .SelectMany(source => source.Literals.Select(literal => literal.Text).Where(text => PascalCase.IsMatch(text))
                .Concat(RiskAsName.Matches(source.Text).Select(match => match.Groups["name"].Value))),
        StringComparer.Ordinal);

    /// <summary>Every call of PrometheusText.Gauge or Counter, with the daemons from whose endpoints it is reached.</summary>
    public static List<Metric> MetricsOf(IEnumerable<Document> sources)
    {
        var files = sources.Where(source => source.Text.Contains("PrometheusText", StringComparison.Ordinal)).ToList();
        List<(string Part, string Code, Metric? Metric)> parts = [];
        foreach (var file in files)
        {
            // A part is a class, or an extension method, which callers name instead of its class.
            var starts = Extension.Matches(file.Text).Select(m => (m.Index, Name: m.Groups["name"].Value))
                .Prepend((Index: 0, Name: Path.GetFileNameWithoutExtension(file.Path))).ToList();
            foreach (var (i, (start, name)) in starts.Index())
            {
                var code = file.Text[start..(i + 1 < starts.Count ? starts[i + 1].Index : file.Text.Length)];
                parts.Add((name, code, null));
                parts.AddRange(MetricCall.Matches(code).Select(call => (name, "", (Metric?)ReadMetric(file, start + call.Index, call))));
            }
        }

        var reached = MetricEndpoints.ToDictionary(daemon => daemon.Key, daemon => Reached(daemon.Value, []));
        return
        [
            .. parts.Where(part => part.Metric is not null)
                .GroupBy(part => (part.Metric!.Name, part.Metric.Help))
                .Select(same => same.First().Metric! with
                {
                    Daemons = [.. reached.Where(daemon => same.Any(part => daemon.Value.Contains(part.Part))).Select(daemon => daemon.Key)],
                })
                .OrderBy(metric => metric.Name, StringComparer.Ordinal),
        ];

        HashSet<string> Reached(string name, HashSet<string> seen)
        {
            if (seen.Add(name) && parts.Find(part => part.Part == name).Code is { } code)
            {
                parts.Select(part => part.Part).Where(other => code.Contains($".{other}(", StringComparison.Ordinal)
                    || code.Contains($"{other} ", StringComparison.Ordinal)).ToList().ForEach(other => Reached(other, seen));
            }

            return seen;
        }
    }

    static Metric ReadMetric(Document file, int start, Match call)
    {
        var literals = file.Literals.SkipWhile(literal => literal.Start < start).Take(2).ToList();
        var arguments = file.Text[literals[1].End..file.Text.IndexOf(';', literals[1].End)];

        // Of(…) is a method of the same file that returns the label.
        if (arguments.Contains(" Of(", StringComparison.Ordinal))
        {
            arguments += LabelMethod.Match(file.Text).Value;
        }

        string[] labels = [.. Label.Matches(arguments).Select(label => label.Groups["name"].Value)];
        return new(literals[0].Text, call.Groups["type"].Value.ToLowerInvariant(), labels, [], literals[1].Text);
    }

    // The attributes are read as data: the types of PowerShellStandard.Library have no implementation.
    static Dictionary<string, HashSet<string>> ReadCmdlets()
    {
        var cmdlets = new Dictionary<string, HashSet<string>>(StringComparer.Ordinal);
        foreach (var type in typeof(ErrorTable).Assembly.GetExportedTypes())
        {
            if (Attribute<CmdletAttribute>(type) is { } cmdlet)
            {
                var parameters = type.GetProperties().Where(property => Attribute<ParameterAttribute>(property) is not null)
                    .SelectMany(property => AliasesOf(property).Append(property.Name)).ToHashSet(StringComparer.OrdinalIgnoreCase);
                if (cmdlet.NamedArguments.Any(argument => argument is { MemberName: "SupportsShouldProcess", TypedValue.Value: true }))
                {
                    parameters.UnionWith(["WhatIf", "Confirm"]);
                }

                cmdlets.Add(string.Join('-', cmdlet.ConstructorArguments.Select(argument => argument.Value)), parameters);
            }
        }

        return cmdlets;

        static CustomAttributeData? Attribute<T>(MemberInfo member) =>
            member.CustomAttributes.FirstOrDefault(attribute => attribute.AttributeType == typeof(T));

        static IEnumerable<string> AliasesOf(PropertyInfo property) =>
            Attribute<AliasAttribute>(property)?.ConstructorArguments[0].Value is IEnumerable<CustomAttributeTypedArgument> aliases
                ? aliases.Select(alias => (string)alias.Value!)
                : [];
    }

    [GeneratedRegex(@"PreflightCheck|CheckStatus")]
    private static partial Regex CreatesChecks { get; }

    [GeneratedRegex(@"^src/PgCluster\.(Cmdlets/|Client/Pictures/|Engine/EngineJson|Agent/.*/(OutputJson|CheckCommand))")]
    private static partial Regex DisplaysChecks { get; }

    [GeneratedRegex(@"^[A-Z][a-z][A-Za-z0-9]*$")]
    private static partial Regex PascalCase { get; }

    [GeneratedRegex(@"nameof\(SwitchoverRisk\.(?<name>\w+)\)")]
    private static partial Regex RiskAsName { get; }

    [GeneratedRegex(@"static void (?<name>\w+)\(\s*this PrometheusText")]
    private static partial Regex Extension { get; }

    [GeneratedRegex(@"\.(?<type>Gauge|Counter)\(")]
    private static partial Regex MetricCall { get; }

    [GeneratedRegex(@"string Of\([^;]*;")]
    private static partial Regex LabelMethod { get; }

    [GeneratedRegex("""Label\("(?<name>\w+)["]""")]
    private static partial Regex Label { get; }
}

using PgCluster.Engine.Replication;

namespace PgCluster.Engine.Features.Settings;

/// <summary>The revision that a request asks for.</summary>
/// <param name="Fallback">The accepted revision, to which a failed rollout returns.</param>
/// <param name="Before">The baseline for comparisons. It is Fallback, plus the parts that this change imports from the nodes'
/// files because the cluster does not manage them yet.</param>
/// <param name="Next">The requested revision.</param>
/// <param name="Requested">The settings that the request names, whether or not their stored value changes.</param>
internal sealed record SettingsProposal(
    SettingsRevision Fallback, SettingsRevision Before, SettingsRevision Next, IReadOnlySet<string> Requested)
{
    /// <summary>True when the change depends on the files of all nodes.</summary>
    public bool Imports { get; init; }

    /// <summary>Warnings about the parts of the request that change nothing.</summary>
    public IReadOnlyList<PreflightCheck> Notes { get; init; } = [];

    /// <summary>True when the nodes' pg_hba.conf is written.</summary>
    public bool WritesAccess => Next.Access?.Revision == Next.Number;

    /// <summary>True when the nodes' pg_ident.conf is written.</summary>
    public bool WritesUserMaps => Next.UserMaps?.Revision == Next.Number;

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>, <see cref="Reason.NodeNotFound"/>.</exception>
    public static SettingsProposal Of(SettingsRequest request, SettingsSurvey survey, ClusterConfig config, string primary)
    {
        var file = request.FileText is { } text ? SettingsFile.Parse(text) : null;
        var server = survey.Servers[primary];
        var fallback = survey.StoreIsBehind ? Recover(survey, config, primary) : survey.Record.Current;
        var changesAccess = (request.AddRules ?? request.RemoveRules ?? request.Rules ?? file?.Rules) is not null;
        var importsSettings = fallback.Settings is null && (request.Values is not null || request.Merge);

        // An adoption asks for the import of everything, with empty lists of changes. It leaves the maps alone if they cannot be managed.
        var isAdoption = request is { Values.Count: 0, AddRules.Count: 0 };
        string[] withoutMaps = [.. survey.Servers.Where(node => node.Value.MapFile is not { Error: null }).Select(node => node.Key)];
        var changesMaps = (request.AddUserMaps ?? request.RemoveUserMaps ?? file?.UserMaps) is not null
            || (isAdoption && withoutMaps.Length == 0);
        var before = fallback with
        {
            Settings = importsSettings ? SettingsImport.OfAllFiles(survey.Servers) : fallback.Settings,
            Access = fallback.Access ?? (changesAccess ? AccessEdit.Import(primary, server, config) : null),
            UserMaps = fallback.UserMaps ?? (changesMaps ? UserMapEdit.Import(primary, server) : null),
        };

        // With -Merge, the file may be another server's postgresql.conf. Its lines that belong to that host or to the agent are skipped.
        var lines = (file?.Settings?.Entries() ?? [])
            .ToLookup(entry => request.Merge && entry.Scope == SettingValues.AllNodes && !SettingPolicy.IsMerged(entry.Name, config));
        var skipped = lines[true];
        var applied = lines[false];
        var edits = file?.Settings is not null
            ? [.. applied.Select(entry => (entry.Scope, entry.Name, Value: (string?)entry.Value))]
            : Edits(request);

        var settings = before.Settings;
        if (edits.Length > 0)
        {
            // A file without -Merge replaces all stored values, so its edits begin from nothing. Other edits add to the present values,
            // which are either stored or were imported above.
            var replacesAll = file is not null && !request.Merge;
            settings = edits.Aggregate(
                replacesAll ? SettingValues.Empty : before.Settings!,
                (values, edit) =>
                    Apply(values, edit with { Scope = ScopeOf(edit.Scope, before, config) }, before.Settings, server, request));
        }

        var number = Math.Max(survey.LastNumber, fallback.Number) + 1;
        var access = changesAccess
            ? AccessEdit.Apply(before.Access!, request with { Rules = request.Rules ?? file?.Rules }, number)
            : before.Access;
        var maps = changesMaps ? UserMapEdit.Apply(before.UserMaps!, request, file?.UserMaps, number) : before.UserMaps;
        var next = new SettingsRevision(number) { Settings = settings, Access = access, UserMaps = maps };
        var importsFile = (changesAccess && fallback.Access is null) || (changesMaps && fallback.UserMaps is null);
        return new(fallback, before, next, edits.Select(edit => edit.Name).ToHashSet())
        {
            Imports = importsSettings || importsFile || survey.StoreIsBehind,
            Notes =
            [
                .. Note(skipped.Select(entry => entry.Name), "these lines belong to the agent or to one host, and are skipped"),
                .. Note(edits.Where(e => e.Value == SettingSecrets.Mask).Select(e => e.Name),
                    "these values are masked, and stay as they are now"),
                .. Note(isAdoption ? withoutMaps : [], "pg_ident.conf is not imported, because it has an error or an old agent on"),
            ],
        };

        static PreflightCheck[] Note(IEnumerable<string> names, string text) =>
            string.Join(", ", names.Distinct()) is [_, ..] list ? [new("SettingsFile", CheckStatus.Warning, $"{text}: {list}")] : [];
    }

    /// <summary>The settings whose value may change on a node.</summary>
    public IEnumerable<string> NamesFor(string node)
    {
        var before = (Before.Settings ?? SettingValues.Empty).For(node);
        var next = (Next.Settings ?? SettingValues.Empty).For(node);
        return before.Keys.Union(next.Keys).Where(name => before.GetValueOrDefault(name) != next.GetValueOrDefault(name)).Union(Requested)
            .Order(StringComparer.Ordinal);
    }

    /// <summary>True when the value of a node, or the value for all nodes, changes.</summary>
    public bool Changes(string scope, string name) => Before.Settings?.Find(scope, name) != Next.Settings?.Find(scope, name);

    /// <summary>True when the stored settings, rules and maps stay the same.</summary>
    public bool KeepsContent() => WithoutNumbers(Next).ToJson() == WithoutNumbers(Fallback).ToJson();

    private static SettingsRevision WithoutNumbers(SettingsRevision revision) => revision with
    {
        Number = 0,
        Access = revision.Access is { } access ? access with { Revision = 0 } : null,
        UserMaps = revision.UserMaps is { } maps ? maps with { Revision = 0 } : null,
    };

    /// <summary>The revision that the nodes' files have, in place of the one that etcd has lost.</summary>
    private static SettingsRevision Recover(SettingsSurvey survey, ClusterConfig config, string primary)
    {
        var values = SettingsImport.OfManagedFiles(survey.Servers);
        return new(survey.LastNumber + 1)
        {
            Settings = values.Entries().Any() ? values : null,
            Access = survey.Servers[primary].AccessFile.Contains(ManagedAccess.Generated, StringComparison.Ordinal)
                ? AccessEdit.Import(primary, survey.Servers[primary], config) with { Revision = survey.LastNumber + 1 }
                : null,
            UserMaps = survey.Servers[primary].MapFile is { IsManaged: true }
                ? UserMapEdit.Import(primary, survey.Servers[primary]) with { Revision = survey.LastNumber + 1 }
                : survey.Record.Current.UserMaps,
        };
    }

    private static (string Scope, string Name, string? Value)[] Edits(SettingsRequest request) =>
    [
        .. from scope in request.Nodes ?? [SettingValues.AllNodes]
           from entry in request.Values ?? new Dictionary<string, string?>()
           select (scope, entry.Key.Trim().ToLowerInvariant(), entry.Value is { } value ? SettingText.Unquote(value) : null),
    ];

    /// <summary>A removed node is accepted while it has values, so that they can be exported, imported and reset.</summary>
    private static string ScopeOf(string scope, SettingsRevision before, ClusterConfig config)
    {
        var isKnown = scope == SettingValues.AllNodes || before.Settings?.Nodes.ContainsKey(scope) == true
            || config.Nodes.Any(node => node.Name == config.NodeNamed(scope));
        if (!isKnown)
        {
            throw new PgClusterException(
                Reason.NodeNotFound, $"no node is named {scope}; the nodes are {string.Join(", ", config.Nodes.Select(n => n.Name))}");
        }

        return config.NodeNamed(scope);
    }

    private static SettingValues Apply(
        SettingValues values, (string Scope, string Name, string? Value) edit, SettingValues? before, NodeConfiguration server,
        SettingsRequest request)
    {
        var (scope, name, value) = edit;
        var setting = server.Settings.GetValueOrDefault(name);
        var stored = before?.Find(scope, name);
        string? problem;

        // A null value is a reset. A stored value can always be removed, even if the server no longer knows the setting.
        if (value is null && stored is not null)
        {
            problem = null;
        }
        else if (!SettingText.IsName(name) || (setting is null && !name.Contains('.', StringComparison.Ordinal)))
        {
            problem = "PostgreSQL has no such setting"
                + (Suggestion.For(name, server.Settings.Keys) is { } near ? $"; did you mean {near}?" : "");
        }
        else if (SettingPolicy.WhyRefused(name) is { } why)
        {
            problem = why + (request.FileText is null ? "" : "; -Merge (--merge) skips such lines");
        }
        else if (value is null)
        {
            problem = null;
        }
        else if (value.AsSpan().ContainsAny('\n', '\r', '\0'))
        {
            problem = "the value contains a line break";
        }
        else if (value is SettingSecrets.Lost)
        {
            problem = "the secret of that revision is no longer stored; write it into the file, or ******** to keep the current one";
        }
        else if (value is SettingSecrets.Mask && stored is null)
        {
            problem = "the value is masked, and the cluster does not store the secret";
        }
        else if (scope != SettingValues.AllNodes && StandbyLimits.Names.Contains(name))
        {
            problem = "it must have the same value on all nodes";
        }
        else
        {
            problem = SettingNumbers.FindChangedMeaning(name, value, setting, request);
        }

        if (problem is not null)
        {
            throw new PgClusterException(Reason.InvalidArgument, $"cannot change {name}: {problem}") { Target = name };
        }

        if (value == SettingSecrets.Mask)
        {
            return values.With(scope, name, stored);
        }

        return values.With(scope, name, value is null ? null : SettingText.Normalize(value, setting));
    }
}

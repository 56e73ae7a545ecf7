using System.Management.Automation;
using System.Text;
using PgCluster.Client;
using PgCluster.Cmdlets;

namespace PgCluster.Commands;

/// <summary>Runs SQL on nodes with your own login, and returns typed rows.</summary>
[Cmdlet(VerbsLifecycle.Invoke, "PgQuery", SupportsShouldProcess = true, DefaultParameterSetName = nameof(Query))]
[OutputType(typeof(PSObject))]
public sealed class InvokePgQueryCommand : ClusterCmdlet
{
    // A column cannot use these property names: the cmdlet adds Node and Cluster to each row, and PowerShell reserves the others.
    private static readonly string[] ReservedNames = ["Node", "Cluster", "PSObject", "PSBase", "PSAdapted", "PSExtended", "PSTypeNames"];

    // The warnings that were already shown, so that each appears once, and not once for each node.
    private readonly HashSet<string> _warned = [];

    /// <summary>The SQL to run. Several statements run in one transaction, unless they contain transaction commands.</summary>
    [Parameter(Mandatory = true, Position = 0, ParameterSetName = nameof(Query))]
    [ValidateNotNullOrEmpty]
    public string Query { get; set; } = "";

    /// <summary>A file with the SQL, in UTF-8 or with a byte order mark. The commands of <c>psql</c> are not supported.</summary>
    [Parameter(Mandatory = true, ParameterSetName = nameof(File))]
    [ValidateNotNullOrEmpty]
    public string? File { get; set; }

    /// <summary>The values of the parameters: a hashtable for <c>@name</c>, or a list for <c>$1</c>, <c>$2</c> and so on.</summary>
    [Parameter(Position = 1, ParameterSetName = nameof(Query))]
    [Parameter(ParameterSetName = nameof(File))]
    [Alias("SqlParameter")]
    [AllowNull]
    [KeepsText]
    public object?[]? Parameter { get; set; }

    /// <summary>The nodes on which to run the SQL, one after another. The default is the primary.</summary>
    [Parameter(ValueFromPipeline = true)]
    [ValidateNotNullOrEmpty]
    [SupportsWildcards]
    [NameFromObject("node")]
    [ArgumentCompleter(typeof(NodeCompleter))]
    public string[]? Node { get; set; }

    /// <summary>The database. The default is <c>PGDATABASE</c>, and then <c>postgres.database</c>.</summary>
    [Parameter]
    [ValidateNotNullOrEmpty]
    public string? Database { get; set; }

    /// <summary>The <c>statement_timeout</c>, such as <c>30s</c>. The default is the server's.</summary>
    [Parameter]
    [Alias("TimeoutSec")]
    [Duration]
    public TimeSpan? Timeout { get; set; }

    /// <summary>The SQL role and its password. The default is the login that <c>psql</c> would use.</summary>
    [Parameter]
    [Credential]
    [ValidateNotNull]
    public PSCredential? Credential { get; set; }

    /// <inheritdoc/>
    protected override void PrepareBegin()
    {
        base.PrepareBegin();
        if (File is not null)
        {
            Query = ReadSql(GetUnresolvedProviderPathFromPSPath(File));
        }
    }

    /// <inheritdoc/>
    protected override async Task RunAsync(CmdletPipeline pipeline, CancellationToken cancellationToken)
    {
        foreach (var node in Node is null ? [await PrimaryAsync(cancellationToken)] : await NodesNamedAsync(Node, cancellationToken))
        {
            // The SQL is not shown, because it may contain a password.
            var change = $"Run the SQL on node '{node}' of cluster '{Session}'";
            try
            {
                var (database, outdated) = await Client.ChooseDatabaseAsync(Database, cancellationToken);
                if (outdated is not null && _warned.Add($"{Session}: {outdated}"))
                {
                    pipeline.Warning(outdated);
                }

                var request = Request(node, database, pipeline);
                if ((await pipeline.ShouldProcessAsync(change, $"{change}?", "Invoke-PgQuery")).Yes)
                {
                    await Client.QueryAsync(node, request, cancellationToken);
                }
            }
            catch (PgClusterException e)
            {
                await pipeline.WriteErrorAsync(ErrorTable.ToRecord(e));
            }
        }
    }

    private static string ReadSql(string path)
    {
        try
        {
            var sql = System.IO.File.ReadAllText(path, new UTF8Encoding(true, throwOnInvalidBytes: true));
            if (string.IsNullOrWhiteSpace(sql))
            {
                throw new IOException("it is empty");
            }

            if (sql.Contains('\0', StringComparison.Ordinal))
            {
                throw new DecoderFallbackException();
            }

            return sql;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or DecoderFallbackException)
        {
            var cause = e is DecoderFallbackException ? "it is not UTF-8; save it in that encoding" : e.Message;
            throw new PgClusterException(Reason.InvalidArgument, $"cannot read {path}: {cause}", e) { Target = path };
        }
    }

    private async Task<string> PrimaryAsync(CancellationToken cancellationToken) =>
        (await Client.GetClusterAsync(cancellationToken)).Primary
        ?? throw new PgClusterException(Reason.NoPrimary, $"cluster '{Session}' has no single primary") { Remedy = "specify -Node" };

    /// <summary>
    /// Builds the request, and warns about converted or unused parameters. It is called before the confirmation, so that -WhatIf shows
    /// those warnings too, and -WarningAction Stop prevents the SQL from running.
    /// </summary>
    private QueryRequest Request(string node, string database, CmdletPipeline pipeline)
    {
        var values = new QueryValues(GivenValues(), Written);
        var request = new QueryRequest(Query)
        {
            Parameters = values.ByName,
            Timeout = Timeout,
            Database = database,
            User = Credential?.UserName,
            Password = Credential?.GetNetworkCredential().Password,
            Notify = (text, isWarning) => (isWarning ? (Action<string>)pipeline.Warning : pipeline.Verbose)(text),
            WriteRow = (names, row) => pipeline.WriteAsync(Row(node, names, row)),
            WantsRows = () => !pipeline.HasLostConsumer,
        };
        var unused = ClusterConnection.FindUnusedParameters(request).Select(name => $"The SQL does not use the value of {name}.");
        foreach (var warning in values.Warnings.Concat(unused).Where(_warned.Add))
        {
            pipeline.Warning(warning);
        }

        return request;
    }

    /// <summary>A lone $null is the value of $1 if the SQL has that parameter, and otherwise stands for no values.</summary>
    private object?[] GivenValues()
    {
        var isNull = Parameter is null && MyInvocation.BoundParameters.ContainsKey(nameof(Parameter));
        return isNull && Query.Contains("$1", StringComparison.Ordinal) ? [null] : Parameter ?? [];
    }

    private PSObject Row(string node, string[] names, object?[] values)
    {
        var row = new PSObject();
        var taken = ReservedNames.ToHashSet(StringComparer.OrdinalIgnoreCase);
        row.TypeNames.Insert(0, "PgCluster.QueryRow");
        row.Properties.Add(new PSNoteProperty(nameof(Node), node));
        foreach (var (name, value) in names.Zip(values))
        {
            // A column whose name is taken gets the first free number: id, id1, id2. Numbered names that other columns have are skipped.
            // taken.Add both tests a name and reserves it.
            var unique = Enumerable.Range(1, names.Length).Select(number => $"{name}{number}")
                .Except(names, StringComparer.OrdinalIgnoreCase).Prepend(name).First(taken.Add);
            row.Properties.Add(new PSNoteProperty(unique, value));
        }

        row.Properties.Add(new PSNoteProperty(nameof(Cluster), ObjectOrigins.NameIn(Session.Origin, Session.Cluster)));
        return row;
    }
}

using System.Globalization;
using PgCluster.Adapters.Hosts;
using PgCluster.Engine.Rules;
using PgCluster.Engine.State;

namespace PgCluster.Client.Hosts;

/// <summary>
/// Takes a new host to a standby of a cluster that <c>New-PgCluster</c> has set up. The host gets no pooler and no member of etcd.
/// </summary>
/// <param name="request">Its host is the ssh destination, and an empty data directory stands for the primary's.</param>
internal sealed class NodeInstallation(ClusterConnection cluster, AddNodeRequest request, IReadOnlyList<string> packages, TimeProvider time)
    : HostOperation(new ClusterFolder(Path.GetDirectoryName(cluster.ConfigFile) ?? "", time), packages, request.Why, request.Actor, time)
{
    private HostSurvey[] _members = [];
    private HostSurvey _host = null!;
    private HostSurvey _primary = null!;
    private HostNeeds _needs = null!;
    private PlannedNode _node = null!;
    private bool _isMember;

    private AddNodeRequest Membership => request with
    {
        Host = _node.Address, Port = _node.Port, DataDirectory = _node.DataDirectory, Agent = $"{_node.Agent}", Http = $"{_node.Http}",
        Wait = false,
    };

    /// <exception cref="PgClusterException"><see cref="Reason.InvalidArgument"/>, or why the cluster cannot be read.</exception>
    public async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        if (cluster.ConfigFile != Folder.ConfigFile || !Folder.HasAuthorities)
        {
            throw new PgClusterException(
                Reason.InvalidArgument,
                "-Install requires the cluster's CA keys; connect with the cluster.toml in the folder that New-PgCluster created");
        }

        var checks = await CheckAsync(SshTarget.Parse($"{request.Name}={request.Host}"), cancellationToken);
        return CreatePlan(
            new OperationPlan { Kind = OperationKinds.AddHost, Cluster = cluster.Name, Node = request.Name, Checks = checks }, AddSteps);
    }

    private async Task<List<PreflightCheck>> CheckAsync(SshTarget target, CancellationToken cancellationToken)
    {
        var nodes = await cluster.GetNodesAsync(cancellationToken);
        _members = await Task.WhenAll(nodes.Where(node => node.Name != request.Name)
            .Select(node => SurveyAsync(Folder.TargetOf(node.Name) ?? new(node.Name, target.User, node.Host), [], cancellationToken)));
        List<PreflightCheck> checks = [.. _members.Select(HostChecks.Access).Where(check => check.Status != CheckStatus.Passed)];
        if (checks.Count == 0)
        {
            checks.AddRange(RunningServerChecks.OneCluster(_members));
        }

        if (!ClusterConnection.IsSound(checks))
        {
            return checks;
        }

        _primary = _members.First(member => member.Servers[0].IsPrimary);
        var server = _primary.Servers[0];
        var data = request.DataDirectory.Length > 0 ? request.DataDirectory : server.DataDirectory;
        _host = await SurveyAsync(target, [data, .. server.SeparateConfigFile is { } file ? [file] : (string[])[]], cancellationToken);
        checks.Add(HostChecks.Access(_host));
        if (!ClusterConnection.IsSound(checks))
        {
            return checks;
        }

        _node = new(request.Name, _host.Address, server.Port, data, server.SeparateConfigFile);
        _needs = NeedsFor(server.Version) with { NewServerPort = server.Port };
        _isMember = nodes.Any(node => node.Name == _node.Name && node.Host == _node.Address);
        checks.AddRange(HostChecks.Run(_host, _needs));
        if (data != server.DataDirectory && _node.ConfigFile is not null)
        {
            checks.Add(new(
                "SameLayout", CheckStatus.Failed,
                $"the new host receives the primary's {_node.ConfigFile}, which sets the data directory to {server.DataDirectory}",
                "omit -DataDirectory", Reason.InvalidArgument));
        }

        checks.AddRange(_isMember ? [] : (await cluster.PrepareAsync(Membership, cancellationToken)).Plan.Checks);
        return checks;
    }

    private void AddSteps()
    {
        string[] host = [request.Name];
        string[] members = [.. _members.Select(member => member.Name)];
        Add("install", string.Create(CultureInfo.InvariantCulture, $"install PostgreSQL {_needs.PostgresVersion} and PgCluster"), host,
            InstallTimeout,
            token => InstallAsync(_host, _needs, token));
        Add(
            "access", $"add pg_hba.conf entries for {_node.Address}", members, StepTimeout,
            token => AtOnce.EachAsync(members, name => AdmitAsync(name, token)));
        Add("member", $"add {request.Name} to the cluster's members", _isMember ? [] : host, StepTimeout, JoinAsync);
        Add(
            "files", $"add {request.Name} to {Folder.ConfigFile}, and copy the configuration, certificates and passwords", host,
            StepTimeout, CopyAsync);
        Add("services", "start the agent (pgcluster host setup)", host, StepTimeout,
            token => Ssh(_host.Target).RunAsync(HostScripts.Setup(request.Name), token));
        Add("stream", $"wait until {request.Name} has taken a base backup and is streaming", request.Wait ? host : [],
            request.Timeout + StepTimeout,
            token => cluster.WaitForNodesAsync(host, NodeCondition.Ready, request.Timeout, null, token));

        void Add(string name, string text, string[] nodes, TimeSpan timeout, Func<CancellationToken, Task> action) =>
            Step(name, text, nodes, timeout, async token =>
            {
                await action(token);
                return "";
            });
    }

    private Task<string> AdmitAsync(string name, CancellationToken cancellationToken)
    {
        var member = _members.First(candidate => candidate.Name == name);
        var lines = NewServerAccess.OfMember(Folder.LoadConfig().Postgres, _node.Address);
        return Ssh(member.Target).RunAsync(ServerScripts.AddAccess(member.Servers[0].Port, lines, []), cancellationToken);
    }

    private async Task JoinAsync(CancellationToken cancellationToken)
    {
        var operation = await cluster.PrepareAsync(Membership, cancellationToken);
        if (ErrorOf(await operation.RunAsync(null, cancellationToken)) is { } error)
        {
            throw error;
        }
    }

    private async Task CopyAsync(CancellationToken cancellationToken)
    {
        Folder.AddNode(_node, _host.Target);
        await CopyFilesAsync(_host, cancellationToken);
        var script = HostScripts.CreateDataDirectory(_node.DataDirectory);
        if (_node.ConfigFile is { } file)
        {
            var packed = await Ssh(_primary.Target).RunAsync(HostScripts.PackFolderOf(file), cancellationToken);
            script += HostScripts.Unpack(packed, file);
        }

        await Ssh(_host.Target).RunAsync(script, cancellationToken);
    }
}

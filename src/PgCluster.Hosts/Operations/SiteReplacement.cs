using PgCluster.Engine.Access;
using PgCluster.Engine.Features.Sites;

namespace PgCluster.Hosts;

/// <summary>
/// The forced move to a site whose counterpart was lost together with etcd. It builds a new etcd there from an agent's copy, with a higher
/// epoch. No daemon uses that etcd before the cluster directory names it, so a repeated run either starts again or only finishes.
/// It issues no certificate, because the keys of the CAs may be lost with that site.
/// </summary>
/// <param name="failover">Its site is normalized.</param>
internal sealed class SiteReplacement(HostRequest request, FailoverRequest failover, TimeProvider time) : HostOperation(request, time)
{
    private IReadOnlyDictionary<string, Uri> _members = null!;
    private StoreCopy? _copy;
    private bool _hasMoved;

    /// <summary>The usual checks would only report the lost site.</summary>
    public override IReadOnlyList<PreflightCheck> Warnings => !_hasMoved ? [] :
    [
        new("SiteLoss", CheckStatus.Warning, $"the site {Site} has the primary and etcd",
            $"when the site {LostSite} has returned, run Get-PgLostWrite and Update-PgCluster"),
        .. Folder.IsManaged ? FolderChecks.ExportedEndpoints(Folder) :
        [
            new("OtherCredentials", CheckStatus.Warning, "readers and observers have no access to the new etcd",
                $"copy {Folder.ConfigFile} to the cluster directory and to their credentials, and run Update-PgCluster"),
        ],
    ];

    protected override bool AppliesDirectory => false;

    private string Site => failover.Site!;

    private string LostSite => Folder.Config.SiteNames.First(site => site != Site);

    public override async Task<OperationPlan> PlanAsync(CancellationToken cancellationToken)
    {
        var isBuilt = Folder.Config.StoreSite == Site;
        _ = (Folder.IsManaged ? CheckDirectory() : Pass(FolderChecks.Layout(Folder)))
            && Pass(CheckWaiver(), CheckRole(), CheckTarget()) && await SurveyAsync(cancellationToken)
            && (isBuilt || ((Folder.IsManaged || await MatchesHostAsync(cancellationToken)) && await ChooseAsync(cancellationToken)));
        return CreatePlan(OperationKinds.ReplaceSite, null, () =>
        {
            if (!isBuilt)
            {
                Add("etcd", "start a new etcd", [.. _members.Keys], StartEtcdAsync);
                Add("keys", "load the copy of the lost etcd's keys", null, token => Store.LoadAsync(_copy!, LostSite, token));
                AddUsers(enforces: true);
                Add("folder", $"write the new etcd.endpoints and etcd.epoch to {Folder.ConfigFile}", null,
                    token => Task.Run(Folder.Save, token));
            }

            Add("daemons", "restart the daemons with the new etcd", Fleet.Names, token =>
                Task.WhenAll(Fleet.Hosts.Select(host => host.ApplyAsync([Fleet.Order(HostTask.UseNewEtcd, host.Name)], token))));
            Add("failover", $"promote {failover.Target ?? $"the standby at the site {Site} that has the most WAL"}", null, FailOverAsync);
        });
    }

    private async Task FailOverAsync(CancellationToken cancellationToken)
    {
        await Tasks.RunAsync(async cluster => await cluster.PrepareAsync(failover, cancellationToken), cancellationToken);
        _hasMoved = true;
    }

    /// <summary>The last step would be refused, when etcd is already replaced.</summary>
    private PreflightCheck? CheckRole() => Folder.Holder is { } name && CertificateRoles.MayLoseData(Folder.Config, [name]) ? null : new(
        "MayLoseData", CheckStatus.Failed, $"the certificate of '{Folder.Holder}' is not allowed to accept the loss of commits",
        $"use one that is listed in tls.data_loss_operators, or a copy of a node's {HostTexts.Folder}", Reason.NotPermitted);

    private PreflightCheck? CheckWaiver() => failover.AllowDataLoss ? null : new(
        "EveryCommitVouchedFor", CheckStatus.Failed, $"etcd is lost with the site {LostSite}, so no node is known to have every commit",
        "start that site, or pass -AllowDataLoss to accept the loss of acknowledged commits", Reason.DataLossNotAllowed);

    private PreflightCheck? CheckTarget() => failover.Target is not { } target || Fleet.Known(target).Node?.Site == Site ? null : new(
        "Target", CheckStatus.Failed, $"{target} is not a node of the site {Site}", "omit -Target", Reason.TargetNotEligible);

    private async Task<bool> SurveyAsync(CancellationToken cancellationToken)
    {
        var lost = Folder.Hosts.Where(host => host.Site == LostSite && Folder.Config.StoreSite != Site);
        var probes = Task.WhenAll(lost.Select(host => CheckLostAsync(host, cancellationToken)));
        var hosts = await Task.WhenAll(Folder.Hosts.Where(host => host.Site == Site).Select(
            host => Fleet.SurveyAsync(Folder.TargetOf(host), HostScripts.Survey([HostTexts.ConfigFile]), cancellationToken)));
        Fleet.Hosts.AddRange(hosts.Where(host => HostChecks.Access(host.Survey).Status == CheckStatus.Passed));
        var isEnough = Fleet.Nodes.Count * 2 >= Folder.Config.AtSite(Site).Nodes.Count;
        return Pass(
        [
            .. await probes, .. Fleet.Hosts.Select(Fleet.CheckIdentity),
            .. hosts.Except(Fleet.Hosts).Select(host => isEnough
                ? host.Obstacle! with { Status = CheckStatus.Warning, Remedy = "the move continues without this host" }
                : host.Obstacle! with { Remedy = $"start it; the move needs at least half of the nodes of the site {Site}" }),
        ]);
    }

    private async Task<PreflightCheck?> CheckLostAsync(HostRoles host, CancellationToken cancellationToken) =>
        !await new HostProbe(Time).RespondsAsync(host, cancellationToken) ? null : new(
            "HostLost", CheckStatus.Failed, $"the site {LostSite} is not lost: the etcd, PostgreSQL or agent of {host.Name} responds",
            "start the other members of etcd, or run Repair-PgCluster -LostNode with the lost hosts, or power this one off",
            Reason.SplitBrain);

    /// <summary>A credential has no revisions that show whether its hosts and its etcd are still the cluster's.</summary>
    private async Task<bool> MatchesHostAsync(CancellationToken cancellationToken)
    {
        var node = Fleet.Nodes[0];
        var text = (await node.ReadFilesAsync(cancellationToken)).First(file => file.Path == HostTexts.ConfigFile).Content;
        var current = (Folder.Document with { Text = text }).WithNewer(node.Survey.Store).Config;
        return Pass(ConfigChanges.Between(Folder.Config, current).ToList() is not [_, ..] options ? null : FolderChecks.Failed(
            $"{Folder.ConfigFile} differs from the file of {node.Name} in {string.Join(", ", options)}",
            $"replace it with {HostTexts.ConfigFile} of {node.Name}, and connect again"));
    }

    private async Task<bool> ChooseAsync(CancellationToken cancellationToken)
    {
        var results = await Task.WhenAll(
            Fleet.Nodes.Select(node => node.PreviewAsync([Fleet.Order(HostTask.ReadStoreCopy, node.Name)], cancellationToken)));
        _copy = results.Select(result => StoreCopy.FromJson(result[0].Files[0].Content))
            .Where(copy => copy?.Epoch == Folder.Config.Etcd.Epoch).MaxBy(copy => copy!.Revision);
        var foreign = HostFleet.CheckEtcd(Folder.Config, Fleet.Hosts);
        var usable = Fleet.Hosts.Where(host => host.HasMemberCertificate && host.EtcdIn(Folder.Config).Foreign is null);
        _members = EtcdPlacement.At(Folder.Config, Site, usable.Select(host => host.Name));
        if (_members.Count == 0 && !Pass(foreign))
        {
            return false;
        }

        Pass(foreign.Select(check => check with { Status = CheckStatus.Warning, Remedy = "the new etcd gets no member there" }));
        return _copy is null || _members.Count == 0
            ? Pass(new PreflightCheck("SiteLoss", CheckStatus.Failed,
                $"no node of the site {Site} has {(_copy is null ? "a copy of etcd's keys" : "a valid certificate for a member of etcd")}",
                "run Repair-PgCluster -LostNode with the lost hosts, which starts etcd without data", Reason.NoQuorum))
            : Pass(
            [
                new("SiteLoss", CheckStatus.Warning,
                    Invariant($"the site {Site} last heard from {LostSite} at {_copy.At.UtcDateTime:u}, and may lack all later commits"),
                    "compare the Lsn in Get-PgClusterNode with the last recorded one, "
                        + $"{_copy.ReadLastLeader()?.Lsn?.ToString() ?? "which is unknown"}"),
                new("OldPrimaryGone", CheckStatus.Warning,
                    $"if the site {LostSite} still runs behind a cut link, it accepts writes until the link returns",
                    "make sure that it is down, or that no application reaches it", Reason.OldPrimaryStillRunning),
                .. EtcdPlacement.Check(_members),
            ]);
    }

    private Task StartEtcdAsync(CancellationToken cancellationToken)
    {
        Folder.Document = Folder.Document.WithNewer(new(Folder.Config.Etcd.Epoch + 1, [.. _members.Values.Select(EtcdPlacement.Origin)]));
        return Task.WhenAll(_members.Keys.Select(name => Fleet[name].ApplyAsync(
            [
                Fleet.Order(HostTask.JoinEtcd, name) with
                {
                    InitialCluster = EtcdSettings.InitialCluster(_members), IsNewCluster = true, RestrictsPeers = true,
                    EtcdToken = EtcdIdentity.OfForcedMove(Folder.Config, _copy!),
                },
            ],
            cancellationToken)));
    }
}

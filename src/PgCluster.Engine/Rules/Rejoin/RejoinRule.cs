using System.Globalization;
using PgCluster.Engine.State;

namespace PgCluster.Engine.Rules;

/// <summary>
/// The rule by which a node comes back as a standby: follow when everything it has is part of the upstream's history, else take back what
/// is not (pg_rewind), else start from a new copy; that also where the upstream no longer has the WAL it needs next. WAL that only this
/// node has is never silently kept: a standby that replays it can never stream again.
/// </summary>
internal static class RejoinRule
{
    /// <summary>How this node can follow that upstream.</summary>
    public static RejoinPlan Decide(RejoinSituation situation, RejoinOptions options)
    {
        var plan = DecideIfItCanBeCopied(situation, options);
        return plan.Method == RejoinMethod.Clone && (situation.Node.CopyObstacle ?? situation.Upstream.CopyObstacle) is { } obstacle
            ? plan with { Method = RejoinMethod.Impossible, Why = $"{plan.Why}, and no new copy can be made: {obstacle}" }
            : plan;
    }

    /// <summary>
    /// The same for an agent that acts without an operator. It discards only WAL that a promotion has given up. WAL of the leader's own
    /// timeline, or of a later one that the leader does not know, is what the leader has lost, and this node may have the only copy.
    /// </summary>
    /// <param name="replacedTimeline">
    /// The highest timeline that is known to have been given up, beside those before the leader's own.
    /// </param>
    /// <param name="hasRewrittenWal">True when the node has written WAL at positions where the leader has other WAL.</param>
    public static RejoinPlan DecideForAgent(RejoinSituation situation, RejoinOptions options, int replacedTimeline, bool hasRewrittenWal)
    {
        var (node, upstream) = situation;
        var plan = Decide(situation, options);
        if (plan.Method == RejoinMethod.Impossible || !node.HasData || node.HalfRewound)
        {
            return plan;
        }

        var isSameLine = node.History.ForkFrom(upstream.History) is { Lsn: null };
        if (Compare(node, upstream).Method != RejoinMethod.Follow
            && (isSameLine || node.History.Timeline > Math.Max(replacedTimeline, upstream.History.Timeline - 1)))
        {
            return plan with
            {
                Method = RejoinMethod.Impossible,
                Why = $"{plan.Why}. That WAL may hold acknowledged commits that {upstream.Name} lacks: Repair-PgClusterNode discards it",
            };
        }

        if (!hasRewrittenWal)
        {
            return plan;
        }

        const string Why = "it has run as a primary after its data directory went back in time";
        return Decide(situation, options with { CloneAnyway = true }) is { Method: RejoinMethod.Clone } clone && options.AllowClone
            ? clone with { Why = Why }
            : plan with { Method = RejoinMethod.Impossible, Why = $"{Why}, and needs a base backup: Repair-PgClusterNode -Method Clone" };
    }

    private static RejoinPlan DecideIfItCanBeCopied(RejoinSituation situation, RejoinOptions options)
    {
        var (node, upstream) = situation;
        if (node is { Running: true, Role: NodeRole.Primary })
        {
            return new RejoinPlan(RejoinMethod.Impossible, "it runs as a primary: it has to be stopped first");
        }

        if (!node.HasData)
        {
            return Clone(new RejoinPlan(RejoinMethod.Clone, "it has no data directory to start from", DiscardedBytes: 0), options);
        }

        if (node.SystemIdentifier != upstream.SystemIdentifier)
        {
            var why =
                $"its data directory is of another cluster (system identifier {node.SystemIdentifier}, "
                    + $"{upstream.Name} has {upstream.SystemIdentifier})";
            return options.CloneAnyway
                ? new RejoinPlan(RejoinMethod.Clone, $"{why}, and a clone was asked for", KeepCopy: options.KeepCopy)
                : new RejoinPlan(RejoinMethod.Impossible, $"{why}: only a clone that is asked for explicitly replaces it");
        }

        var loss = Compare(node, upstream);
        if (options.CloneAnyway)
        {
            return loss with { Method = RejoinMethod.Clone, Why = "a clone was asked for", KeepCopy = options.KeepCopy };
        }

        return loss.Method switch
        {
            RejoinMethod.Rewind => Rewind(node, upstream, loss, options),
            RejoinMethod.Clone => Clone(loss, options),

            // It would ask for it for ever. Nothing is lost that is not in the copy, so there is nothing to keep.
            _ when node.NextWal < upstream.OldestWal => Clone(
                loss with
                {
                    Method = RejoinMethod.Clone,
                    Why = Text($"it needs the WAL from {node.NextWal} on, and the oldest that {upstream.Name} still has begins at ")
                        + Text($"{upstream.OldestWal}")
                },
                options with { KeepCopy = false }),
            _ => loss,
        };
    }

    /// <summary>Whether the node's WAL is in the way: what would have to be done if everything were allowed and possible.</summary>
    private static RejoinPlan Compare(RejoinNode node, RejoinUpstream upstream)
    {
        if (node.HalfRewound)
        {
            // What its control file and WAL say is partly the upstream's by now: only the rewind itself still knows what the node had.
            return new RejoinPlan(RejoinMethod.Rewind, "an earlier rewind did not come to its end, so it must not be started as it is");
        }

        var own = node.History;
        if (own.ForkFrom(upstream.History) is not { } fork)
        {
            return new RejoinPlan(
                RejoinMethod.Clone, Text(
                    $"its timeline {own.Timeline} and timeline {upstream.History.Timeline} of {upstream.Name} have no ancestor in common"));
        }

        // An upstream that never left the timeline they parted on may be behind that point: then the position is what they share.
        var limit = fork.Lsn is { } left && left < upstream.Position ? left : upstream.Position;

        // pg_rewind takes two servers on timelines of one number for the same line, whatever their history says, and a source for complete
        // up to the fork, whatever its position says.
        var beyond = own.Timeline == upstream.History.Timeline || upstream.Position < fork.Lsn ? RejoinMethod.Clone : RejoinMethod.Rewind;
        var loss = new RejoinPlan(
            beyond, "", fork.Lsn, own.Timeline, node.WalEnd is { } end ? limit.BytesBehind(end) : null,
            node.WalEnd > limit ? limit : null, node.WalEnd > limit ? node.WalEnd : null);
        var parting = fork.Lsn is { } at
            ? Text($"{upstream.Name} left timeline {fork.Timeline} at {at}")
            : Text($"{upstream.Name} is at {limit} of the same timeline {fork.Timeline}");
        if (own.Timeline != fork.Timeline)
        {
            return loss with { Why = Text($"it went on on timeline {own.Timeline}, which {upstream.Name} does not know; {parting}") };
        }

        if (node.WalEnd is { } known)
        {
            return known > limit
                ? loss with { Why = Text($"its WAL ends at {known}, beyond what {upstream.Name} has: {parting}") }
                : Follow(Text($"its WAL ends at {known}; {parting}"), fork.Lsn);
        }

        if (node.Checkpoint >= limit)
        {
            return loss with { Why = Text($"its latest checkpoint is at {node.Checkpoint}, beyond what {upstream.Name} has: {parting}") };
        }

        // A clean primary wrote nothing after its shutdown checkpoint, and no timeline forks inside a record.
        return node is { CleanShutdown: true, Role: NodeRole.Primary }
            ? Follow(Text($"it was shut down at {node.Checkpoint}; {parting}"), fork.Lsn)
            : loss with { Why = Text($"nobody can say where its WAL ends; {parting}") };
    }

    private static RejoinPlan Rewind(RejoinNode node, RejoinUpstream upstream, RejoinPlan loss, RejoinOptions options)
    {
        var obstacle = !node.CanBeRewound ? "pg_rewind needs wal_log_hints or data checksums, and both are off"
            : !upstream.FullPageWrites ? $"pg_rewind needs full_page_writes on {upstream.Name}, and it is off"
            : !options.AllowRewind ? "pg_rewind is not allowed"
            : null;
        return obstacle is null
            ? loss with { KeepCopy = options.KeepCopy }
            : Clone(loss with { Method = RejoinMethod.Clone, Why = $"{loss.Why}; {obstacle}" }, options);
    }

    private static RejoinPlan Clone(RejoinPlan loss, RejoinOptions options) => options.AllowClone || options.CloneAnyway
        ? loss with { KeepCopy = options.KeepCopy }
        : loss with { Method = RejoinMethod.Impossible, Why = $"{loss.Why}; a new base backup would help and is not allowed" };

    private static RejoinPlan Follow(string why, Lsn? fork) => new(RejoinMethod.Follow, why, fork, DiscardedBytes: 0);

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}

/// <summary>How a node comes back, and what that costs.</summary>
/// <param name="Method">What to do.</param>
/// <param name="Why">Why that, in a sentence.</param>
/// <param name="Fork">
/// Where its WAL and that of the server it is to follow part; null when both are on the same timeline, or nothing is known.
/// </param>
/// <param name="DiscardedTimeline">Timeline of the WAL that would be lost; null when none would be, or nothing is known.</param>
/// <param name="DiscardedBytes">How many bytes of WAL would be lost: 0 for none, null when unknown.</param>
/// <param name="DiscardedFrom">Where the WAL that would be lost begins; null when none would be, or unknown.</param>
/// <param name="DiscardedTo">Where it ends.</param>
/// <param name="KeepCopy">True when what is lost is to be kept beside the data directory.</param>
internal sealed record RejoinPlan(
    RejoinMethod Method, string Why, Lsn? Fork = null, int? DiscardedTimeline = null, long? DiscardedBytes = null,
    Lsn? DiscardedFrom = null, Lsn? DiscardedTo = null, bool KeepCopy = false);

/// <summary>How a node becomes a standby again.</summary>
internal enum RejoinMethod
{
    /// <summary>Not at all, as things are.</summary>
    Impossible = 0,

    /// <summary>It only follows: nothing of its WAL is in the way.</summary>
    Follow,

    /// <summary>pg_rewind takes back what only this node has.</summary>
    Rewind,

    /// <summary>A new base backup takes the place of its data directory.</summary>
    Clone,
}

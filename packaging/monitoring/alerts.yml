# Alert rules for Prometheus. They expect a job named pgcluster that is scraped every 30 seconds or more often.
groups:
  - name: pgcluster
    rules:
      - alert: PgClusterNoPrimary
        expr: sum by (cluster) (pgcluster_primary) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No agent of {{ $labels.cluster }} reports a primary
          description: Test-PgCluster -Detailed says what keeps a standby from taking over.

      - alert: PgClusterTwoPrimaries
        expr: sum by (cluster) (pgcluster_primary) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: More than one node of {{ $labels.cluster }} accepts writes
          description: Show-PgCluster shows which one the poolers lead to. Keep clients away from the other.

      - alert: PgClusterCommitsBlocked
        expr: pgcluster_synchronous_standbys_streaming < pgcluster_synchronous_standbys_required
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Commits in {{ $labels.cluster }} wait for a standby that does not stream
          description: Get-PgClusterNode shows the standbys. Bring one back, or change the synchronous policy.

      - alert: PgClusterClientsPaused
        expr: pgcluster_pooler_paused == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Clients of pooler {{ $labels.pooler }} of {{ $labels.cluster }} wait
          description: Get-PgPooler says who paused it; Resume-PgPooler ends the pause.

      - alert: PgClusterEtcdUnreachable
        expr: pgcluster_store_reachable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The daemon of {{ or $labels.node $labels.proxy }} of {{ $labels.cluster }} has lost etcd
          description: A node cannot be promoted, and a proxy misses the next failover. Check etcd and the network to it.

      - alert: PgClusterEtcdRefusesWrites
        expr: max by (cluster) (pgcluster_store_writable) == 0 and max by (cluster) (pgcluster_store_reachable) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: etcd answers the daemons of {{ $labels.cluster }} but accepts no writes, so no failover is possible
          description: If etcdctl alarm list shows NOSPACE, run etcdctl compact, defrag on each member, and alarm disarm.

      - alert: PgClusterProxyOutOfSync
        expr: pgcluster_proxy_in_sync == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Pooler {{ $labels.proxy }} of {{ $labels.cluster }} could not be pointed to the primary
          description: Get-PgPooler and the log of its proxy say why.

      - alert: PgClusterNoSuccessor
        expr: min by (cluster) (pgcluster_check_status{check="Successor"}) == 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: No standby of {{ $labels.cluster }} could safely replace the primary
          description: Invoke-PgElection -WhatIf lists the objections to each standby.

      - alert: PgClusterAgentDown
        expr: up{job="pgcluster"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The daemon at {{ $labels.instance }} does not answer
          description: Check its host, and systemctl status 'pgcluster-*' there.

      - alert: PgClusterNoSynchronousStandby
        expr: >-
          max by (cluster) (pgcluster_synchronous_standbys_required) == 0
          and max by (cluster) (max_over_time(pgcluster_synchronous_standbys_required[1d])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Commits in {{ $labels.cluster }} no longer wait for a standby
          description: The loss of the primary could now lose commits. Get-PgClusterHistory says why the standbys were removed.

      - alert: PgClusterCheckFails
        # The checks that are left out have alerts of their own. A node that is out of service need not stream.
        expr: >-
          max by (cluster, check) (pgcluster_check_status{check!~"Successor|AgentAnswers|Consensus|StandbyStreams"}) == 2
          or (max by (cluster, check) (pgcluster_check_status{check="StandbyStreams"}) == 2
            unless on (cluster) pgcluster_check_status{check="NodeInService"} > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The check {{ $labels.check }} of {{ $labels.cluster }} fails
          description: Test-PgCluster -Detailed shows the evidence and the remedy.

      - alert: PgClusterEtcdNearlyFull
        expr: max by (cluster) (pgcluster_check_status{check="StoreSpace"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: etcd of {{ $labels.cluster }} has used four fifths of its quota
          description: Run etcd with --auto-compaction-retention, and defragment each member.

      - alert: PgClusterChecksMissing
        expr: pgcluster_checks_current == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The agent of {{ $labels.node }} of {{ $labels.cluster }} cannot complete its checks
          description: Its log has the error, with id 6010.

      - alert: PgClusterNotificationsFail
        expr: pgcluster_notifications_pending > 0 or increase(pgcluster_notifications_dropped_total[1h]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Receiver {{ $labels.receiver }} of {{ $labels.cluster }} does not get all notifications
          description: Test-PgNotification -Detailed says why.

      - alert: PgClusterNodeUnhealthy
        expr: >-
          max by (cluster, peer) (pgcluster_node_healthy) == 0
          unless on (cluster, peer) label_replace(pgcluster_suspended == 1, "peer", "$1", "node", "(.*)")
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The observers call {{ $labels.peer }} of {{ $labels.cluster }} unhealthy
          description: Get-PgNodeHealth says why.

      - alert: PgClusterTooFewObservers
        expr: max by (cluster) (pgcluster_health_voters_present - pgcluster_health_votes_needed) < 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Too few observers of {{ $labels.cluster }} vote on health
          description: Get-PgQuorum names those that are missing.

      - alert: PgClusterStandbyNotStreaming
        expr: pgcluster_streaming + pgcluster_primary + pgcluster_suspended == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.cluster }} does not replicate
          description: Repair-PgClusterNode -WhatIf says what it needs.

      - alert: PgClusterStandbyLags
        expr: pgcluster_replay_lag_seconds > 60 unless pgcluster_suspended == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Standby {{ $labels.node }} of {{ $labels.cluster }} is more than a minute behind
          description: Look for a slow network link, a slow disk, or a query that holds up its replay.

      - alert: PgClusterArchiveBacklog
        expr: pgcluster_archive_backlog_segments > 16
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: WAL of {{ $labels.node }} of {{ $labels.cluster }} waits for the archiver
          description: Check archive_command. Above failover.max_archive_backlog, a planned failover is refused if its target cannot archive the rest.

      - alert: PgClusterSlotHoldsRows
        expr: pgcluster_slot_xmin_age > 50000000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A replication slot on {{ $labels.node }} of {{ $labels.cluster }} keeps VACUUM from removing rows
          description: Test-PgCluster -Detailed names the slot, in the check SlotHorizon.

      - alert: PgClusterCertificateEnds
        expr: pgcluster_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.cluster }} ends within 30 days, or cannot be used
          description: Test-PgCluster -Detailed names the file. New-PgClusterCertificate -Force renews it.

      - alert: PgClusterFailoverSuspended
        expr: max by (cluster) (pgcluster_check_status{check=~"NotSuspended|NotInMaintenance"}) > 0
        for: 30m
        labels: { severity: info }
        annotations:
          summary: Automatic failover of {{ $labels.cluster }} is suspended
          description: Get-PgCluster says by whom and until when. Resume-PgCluster ends the suspension.

      - alert: PgClusterConfigurationsDiffer
        expr: min by (cluster) (pgcluster_config_hash) != max by (cluster) (pgcluster_config_hash)
        for: 30m
        labels: { severity: info }
        annotations:
          summary: The agents of {{ $labels.cluster }} were started with different files
          description: Give every host the same file, then run Update-PgDaemon.

      - alert: PgClusterNewTimeline
        expr: max by (cluster) (pgcluster_timeline) > (max by (cluster) (pgcluster_timeline offset 10m) > 0)
        labels: { severity: info }
        annotations:
          summary: A standby of {{ $labels.cluster }} was promoted
          description: Get-PgClusterHistory says by whom and why.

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
          summary: The agent of {{ $labels.node }} of {{ $labels.cluster }} has lost etcd
          description: The node cannot take over. Check etcd and the network to it.

      - alert: PgClusterAgentDown
        expr: up{job="pgcluster"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer
          description: Check its host, and systemctl status pgcluster-supervise there.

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

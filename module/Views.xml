<?xml version="1.0" encoding="utf-8"?>
<!--
  The source of PgCluster.Format.ps1xml. The build expands each Table and List into a View, so that every heading is a property.
  A column is PROPERTY[/WIDTH][:FORMAT]. PgCluster.Types.ps1xml defines the properties that the model does not have.
-->
<Configuration>
  <ViewDefinitions>
    <View>
      <Name>OperationReport</Name>
      <ViewSelectedBy>
        <TypeName>PgCluster.OperationReport</TypeName>
      </ViewSelectedBy>
      <CustomControl>
        <CustomEntries>
          <CustomEntry>
            <CustomItem>
              <!-- A success shows one of: what has changed, the timeline of a pause, the steps. A failure shows the steps and their timeline. -->
              <ExpressionBinding>
                <ScriptBlock>
                  $width = [Math]::Max(80, $Host.UI.RawUI.BufferSize.Width)
                  $hasFailed = "$($_.Outcome)" -ne 'Succeeded'
                  $hasPaused = $null -ne $_.PausedSeconds
                  $bars = if (($hasFailed -or $hasPaused) -and $_ -is [PgCluster.OperationReport]) { [PgCluster.OperationTimeline]::new($_).ToBars($width) }
                  $parts = @(
                    if ($hasFailed -or -not ($_.Change -or $bars)) { ($_.Steps | Format-Table -AutoSize | Out-String -Width ($width - 1)).Trim() }
                    $bars
                  )
                  $lines = @(
                    $parts -match '.' | ForEach-Object { $_; '' }
                    if ($_.Change) {
                      $_.Change -split '; '
                      $_.Steps.Detail -match '^a restart is pending'
                    }
                  )
                  -join ($lines | Where-Object { $_ -is [string] } | ForEach-Object { "$_`n" })
                </ScriptBlock>
              </ExpressionBinding>
              <ExpressionBinding>
                <ScriptBlock>[PgCluster.VisibleText]::Of($("$(([DateTimeOffset]"$($_.StartedAt)").ToString('u', [cultureinfo]::InvariantCulture)) by $($_.Actor)$(if ($_.Certificate) { " as $($_.Certificate)" })$(if ($_.Why) { ": $($_.Why)" }), id $($_.Id)"))</ScriptBlock>
              </ExpressionBinding>
              <NewLine />
              <ExpressionBinding>
                <ScriptBlock>
                  $inv = [cultureinfo]::InvariantCulture
                  $titles = @{ takeover = 'Automatic failover'; handover = 'Drain'; switchover = 'Database move'; 'switchover rollback' = 'Rollback of the database move' }
                  $kind = $titles[$_.Kind] ?? $_.Kind.Substring(0, 1).ToUpperInvariant() + $_.Kind.Substring(1)
                  $isMove = $_.Kind -like 'switchover*'
                  $subject = if ($_.Node) { $_.Node } elseif ($isMove) { $_.Cluster -replace '^.*/' } else { $_.Cluster }
                  $line = "$kind of ${subject}: $($_.Outcome)"
                  if ($_.OldPrimary -ne $_.NewPrimary) { $line += ", $(if ($_.OldPrimary) { $_.OldPrimary } else { '(none)' }) -&gt; $($_.NewPrimary)" } elseif ($_.OldPrimary) { $line += ", $($_.OldPrimary) stays $(if ($isMove) { 'active' } else { 'the primary' })" }
                  if ($isMove) { $line = $line -replace '(?&lt;=:\d+),[^ /]+/', ',…/' }
                  $line += " in $($_.DurationSeconds.ToString('0.000', $inv)) s"
                  if ($null -ne $_.PausedSeconds) { $line += ", clients paused $($_.PausedSeconds.ToString('0.000', $inv)) s" }
                  if ($null -ne $_.WriteGapSeconds) { $line += ", write gap $($_.WriteGapSeconds.ToString('0.000', $inv)) s" }
                  $line
                </ScriptBlock>
              </ExpressionBinding>
              <NewLine />
              <ExpressionBinding>
                <ItemSelectionCondition>
                  <ScriptBlock>$null -ne $_.Error</ScriptBlock>
                </ItemSelectionCondition>
                <ScriptBlock>[PgCluster.VisibleText]::Of($("$($_.ErrorReason): $($_.Error)`n"))</ScriptBlock>
              </ExpressionBinding>
            </CustomItem>
          </CustomEntry>
        </CustomEntries>
      </CustomControl>
    </View>
    <View>
      <Name>OperationPlan</Name>
      <ViewSelectedBy>
        <TypeName>PgCluster.OperationPlan</TypeName>
      </ViewSelectedBy>
      <CustomControl>
        <CustomEntries>
          <CustomEntry>
            <CustomItem>
              <ExpressionBinding>
                <ScriptBlock>
                  $refused = @($_.Checks | Where-Object { $_.Status.ToString() -eq 'Failed' })
                  $titles = @{ takeover = 'Automatic failover'; handover = 'Drain'; switchover = 'Database move'; 'switchover rollback' = 'Rollback of the database move' }
                  $kind = $titles[$_.Kind] ?? $_.Kind.Substring(0, 1).ToUpperInvariant() + $_.Kind.Substring(1)
                  "$kind of $($_.Cluster)$(if ($_.Forced) { ' (forced)' }): $(if ($_.From) { $_.From } else { '(none)' }) -&gt; $(if ($_.To) { $_.To } else { '(none)' }), $(if ($refused) { "refused by $($refused.Name -join ', ')" } else { "$(@($_.Steps).Count) steps" })"
                </ScriptBlock>
              </ExpressionBinding>
              <NewLine />
              <ExpressionBinding>
                <ScriptBlock>
                  $width = [Math]::Max(79, $Host.UI.RawUI.BufferSize.Width - 1)
                  $text = foreach ($part in $_.Checks, $_.Candidates, $_.Blockers, $_.Steps) {
                    if (@($part).Count) { ($part | Format-Table -AutoSize | Out-String -Width $width).TrimEnd() }
                  }
                  $text -join "`n"
                </ScriptBlock>
              </ExpressionBinding>
              <NewLine />
            </CustomItem>
          </CustomEntry>
        </CustomEntries>
      </CustomControl>
    </View>
    <View>
      <Name>RolePlan</Name>
      <ViewSelectedBy>
        <TypeName>PgCluster.RolePlan</TypeName>
      </ViewSelectedBy>
      <CustomControl>
        <CustomEntries>
          <CustomEntry>
            <CustomItem>
              <ExpressionBinding>
                <ScriptBlock>
                  "$(if ($_.HandsOver) { "Drain of $($_.HandsOver)" } else { "$($_.Request.Voters) in role Voter and $($_.Request.StandBys) in role StandBy" }), $($_.Request.Mode.ToString()): $(if (@($_.Changes).Count) { "$(@($_.Changes).Count) change$(if (@($_.Changes).Count -ne 1) { 's' })" } else { 'no changes' })$(if (-not $_.IsComplete) { ', and more beyond -MaxSteps' })"
                </ScriptBlock>
              </ExpressionBinding>
              <NewLine />
              <ExpressionBinding>
                <ScriptBlock>
                  $width = [Math]::Max(79, $Host.UI.RawUI.BufferSize.Width - 1)
                  $text = @(
                    foreach ($warning in $_.Warnings) { "Warning: $warning" }
                    foreach ($part in $_.Changes, $_.Members) {
                      if (@($part).Count) { ($part | Format-Table -AutoSize -Wrap | Out-String -Width $width).TrimEnd() }
                    }
                  )
                  $text -join "`n"
                </ScriptBlock>
              </ExpressionBinding>
              <NewLine />
            </CustomItem>
          </CustomEntry>
        </CustomEntries>
      </CustomControl>
    </View>
    <Table Type="ClusterNode" Wrap="true" Columns="Name, Role, Sync, State, TL:0, LagBytes:0, Address, Version, Notes">
      <GroupBy>
        <ScriptBlock>$note = $_.PSObject.Properties['Failover']; ($note ? "$($_.Cluster), $($PSStyle.Foreground.Yellow)failover $($note.Value)$($PSStyle.Reset)" : $_.Cluster) + [PgCluster.Cmdlets.ViewHeading]::Of($_)</ScriptBlock>
        <Label>Cluster</Label>
      </GroupBy>
    </Table>
    <Table Type="ClusterSummary" Wrap="true" Columns="Name, Primary, Synchronous, Nodes:0, Running:0, Quorum, Notes, Failover">
      <GroupBy>
        <ScriptBlock>[PgCluster.Cmdlets.ViewHeading]::Of($_) ?? [PgCluster.VisibleText]::Of($_.DataLossBound)</ScriptBlock>
        <Label>Data loss if the primary fails</Label>
      </GroupBy>
      <Color Of="Notes">'Yellow'</Color>
      <Color Of="Failover">$_.Suspension ? 'Yellow' : ''</Color>
    </Table>
    <List Type="ClusterSummary" Name="ClusterSummaryList"
      Columns="Name, Manager, Primary, PrimaryAddress, Timeline, Nodes, NodesRunning, SynchronousMode, SynchronousStandbys,
        DataLossBound, FailoverTime, FailoverTimeReason, VirtualAddress, VirtualAddressHolder, Poolers, PoolersPaused, Quorum, LockHolder,
        Failover, SuspendedNodes, Notes, ConfigFile" />
    <Table Type="PgClusterSession" Columns="Id, Cluster, Nodes, IsOpen, IsDefault, ConfigFile" />
    <List Type="PgClusterSetup" Columns="Cluster, ConnectionString, ConfigFile, PasswordFile" />
    <Table Type="PoolerInfo" GroupBy="Cluster" Columns="Name, State, PointsTo, PoolMode, Clients:0, ClientsWaiting:0" />
    <Table Type="ClusterDaemon" GroupBy="Cluster" Columns="Name, Machine, Pid:0, State, Version, Connections:0, Detail" />
    <Table Type="DaemonRehearsal" GroupBy="Cluster" Wrap="true" Columns="Name, Machine, Succeeded, Version, NewVersion, Detail" />
    <Table Type="PoolerRestart" GroupBy="Cluster"
      Columns="Pooler, NewVersion, Clients:0, ClientsKept:0, Servers:0, ServersKept:0, ElapsedMs:0" />
    <Table Type="StepReport" Wrap="true" Columns="Step, AtMs:0.0, TookMs:0.0, Node, Ok, Detail" />
    <Table Type="PlanStep" Wrap="true" Columns="Number:0, Name, Node, Timeout:0.###, Action" />
    <Table Type="PreflightCheck" GroupBy="Cluster" Wrap="true" Columns="Check, Status, Details">
      <Color Of="Status">@{ Failed = 'Red'; Warning = 'Yellow' }["$($_.Status)"] ?? 'Green'</Color>
    </Table>
    <Table Type="NodeSuspension" GroupBy="Cluster" Columns="Name, Owner, Why, Until, SessionsLeft:0" />
    <Table Type="NodeMaintenance" GroupBy="Cluster" Wrap="true"
      Columns="Name/10, Succeeded/9, NewPrimary/10, Seconds/7:0.0, PausedSeconds/13:0.000, ClientEffect" />
    <Table Type="ClientSession" Columns="Node, Pid:0, User, Database, Application, State" />
    <Table Type="RepairPlan" GroupBy="Cluster" Wrap="true" Columns="Name, Method, Upstream, DiscardedBytes:0, CopyBytes:0, Why" />
    <Table Type="ElectionOutlook" Wrap="true" Columns="Cluster, Leader, Winner, NoDataLoss, Details" />
    <Table Type="ClusterSuspension" Columns="Cluster, Owner, Why, Until" />
    <Table Type="CandidateVerdict" Wrap="true" Columns="Node, Eligible, Rank:0, Reasons" />
    <Table Type="PauseBlocker" Columns="Node, Pid:0, User, Application, State, AgeSeconds:0.0" />
    <Table Type="PrimaryChange" GroupBy="Cluster"
      Columns="ObservedAt:HH:mm:ss.fff, Kind, Primary, Host, Port:0, Previous, Revision:0, Writers" />
    <Table Type="ClusterEvent" GroupBy="Cluster" Columns="ObservedAt:HH:mm:ss.fff, Kind, Node, Seconds:0.000, Actor, Details" />
    <Table Type="WriteGapReport" Columns="Writers:0, Commits:0, WriteGapMs:0.0, ClientErrors:0, LostCommits:0, DoubledCommits:0" />
    <Table Type="PlaygroundInfo" Columns="Name, Running, Servers, ClientUri, ConfigFile" />
    <Table Type="PlaygroundServer" Columns="Name, Pid:0, Uri, Agent, Http" />
    <Table Type="PlaygroundPooler" Columns="Name, Pid:0, Uri, ConfigFile" />
    <Table Type="PlaygroundProcess" Columns="Name, Pid:0, LogFile" />
    <Table Type="SwitchoverStatus" Wrap="true" Columns="State, Active, CanRollBack, Lag:0, Details" />
    <Table Type="SwitchoverOperation" Columns="Id, IsCompleted, Step, Outcome, Progress, Error" />
    <List Type="DatabaseDifference" Columns="Kind, Name, MissingOn, Source, Target" />
    <Table Type="SwitchoverLogEntry" Columns="Id:0, At:HH:mm:ss.fff, Type, Node, Data" />
    <Table Type="SwitchoverNodeStatus" Columns="Id, IsLeader, CanExec, UptimeSeconds:0.0, ConnectionCount:0, ConfigError" />
    <Table Type="OperationPlan" Name="OperationPlanTable" Columns="Cluster, Kind, From, To, StepCount:0, RefusedBy" />
    <Table Type="OperationReport" Name="OperationReportTable" GroupBy="Cluster" Columns="Started, Kind, Outcome, Seconds:0.000, Details" />
    <Table Type="OperationReport#History" Name="History" GroupBy="Cluster" Columns="Started, Kind, Outcome, Details" />
    <Table Type="NodeHealth" GroupBy="Cluster" Wrap="true"
      Columns="Name, Local, Consensus, HealthyVotes:0, Needed:0, Administrative, Evidence" />
    <Table Type="NodeVote" Columns="Observer, Healthy, AttemptAgeSeconds:0.0, SuccessAgeSeconds:0.0, LatencyMs:0.0, Evidence" />
    <Table Type="ClusterSetting" GroupBy="Cluster" Wrap="true" Columns="Name, Source, Nodes, PendingValue, Value" />
    <Table Type="SettingChange" GroupBy="Cluster" Wrap="true" Columns="Order:0, Node, Name, Action, Change" />
    <Table Type="SettingDifference" Wrap="true" Columns="Name, Node, Difference" />
    <Table Type="ClusterAccessRule" GroupBy="Cluster" Wrap="true" Columns="Position:0, Type, Database, User, Address, Method" />
    <Table Type="ClusterUserMap" GroupBy="Cluster" Wrap="true" Columns="Map, SystemUser, DatabaseUser" />
    <Table Type="ScheduledOperation" GroupBy="Cluster" Wrap="true" Columns="Id, At, IsStarted, Description" />
    <Table Type="ClusterBackup" Wrap="true" Columns="Label, Type, Finished, Until, PG:0, MiB:0, StoredMiB:0" />
    <Table Type="RestorableRange" Wrap="true" Columns="PG:0, TL:0, IsCurrent, From, To, MissingSegment" />
    <Table Type="BackupTestResult" Wrap="true" Columns="Label, Node, Passed, RecoverySeconds:0.0, Error" />
    <Table Type="LostWrite" Wrap="true" Columns="Database, Table, Kind, Change" />
    <List Type="RestorePlan" Columns="Target, Label, Timeline, Node, ExpectedSeconds:0, Discards, Steps" />
    <Table Type="RolePlan" Name="RolePlanTable" Wrap="true" Columns="IsComplete, Changes, Warnings" />
    <List Type="RolePlan" Name="RolePlanList" Columns="Primary, HandsOver, IsComplete, Changes, Members, Warnings" />
    <Table Type="RoleChange" Columns="Step:0, Node, Change, Why" />
    <Table Type="RoleVerdict" Columns="Node, Role, Online, Domain, Weight:0, Why" />
    <Table Type="RoleMember" Columns="Name, Role, IsPrimary, IsOnline, FailureDomain, Weight:0" />
    <Table Type="DurabilityVerdict" GroupBy="Cluster" Wrap="true" Columns="Lost, Survives, Primary, R:0, W:0, N:0, Votes, Evidence" />
    <Table Type="QuorumStatus" Columns="Cluster, HasQuorum, Needed:0, Present, Missing, Rule" />
    <Table Type="QuorumVoter" Columns="Name, Votes, Present, AgeSeconds:0.0, SeesHealthy, Evidence" />
    <Table Type="SyncedNode" GroupBy="Cluster" Columns="Name, Role, Host, Port:0, LagBytes:0, Evidence" />
    <Table Type="ReadVerdict" Columns="Node, Suitable, Reasons" />
    <Table Type="ClusterLogEntry" GroupBy="Cluster" Wrap="true" Columns="Time:MM-dd HH:mm:ss.fff, Node, Source, Level, Message" />
    <Table Type="NotificationResult" Wrap="true" Columns="Cluster, Name, Node, Delivered, Error" />
    <Table Type="ClusterCertificate" Wrap="true" Columns="Name, Role, ExpiresAt:yyyy-MM-dd, IsNew, Hosts, Path" />
    <Table Type="ServerActivity" GroupBy="Cluster" Columns="Node, Pid:0, User, State, XactSec:0, Locks, Client, Query" />
  </ViewDefinitions>
</Configuration>

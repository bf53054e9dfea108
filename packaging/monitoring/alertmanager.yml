# Alertmanager's configuration for alerts.yml, so that one cause notifies once. Give the receiver
# on-call an integration, or copy routes and inhibit_rules into the configuration that you have.
route:
  receiver: on-call
  group_by: [job, alertname, group]
  group_wait: 30s
  group_interval: 5m
  routes:
    # Groups that lag by design, such as nightly jobs. Replace the example with their names.
    - matchers: ['alertname =~ "BarnabasConsumerGroup.*|BarnabasShareGroupLagGrowing"', 'group =~ "example-batch-.*"']
      receiver: nobody
    # These can fire a scrape before BarnabasBrokerDown, which inhibits them.
    - matchers: ['alertname =~ "Barnabas(OfflinePartitions|UnderMinISR)"']
      group_wait: 90s

receivers:
  - name: on-call
  - name: nobody

inhibit_rules:
  # A node or a disk that fails leaves replicas behind.
  - source_matchers: ['alertname =~ "Barnabas(BrokerDown|QuorumNoLeader|ZooKeeperDisconnected|LogDirectoryOffline|DiskFull)"']
    target_matchers: ['alertname =~ "Barnabas(ControllerCount|OfflinePartitions|UnderReplicatedPartitions|UnderMinISR|QuorumVoterDown|QuorumVoterLagging|ProduceLatencyHigh|BackupLate|MirrorBehind)"']
    equal: [job]
  - source_matchers: ['alertname =~ "Barnabas(BrokerDown|QuorumNoLeader|ZooKeeperDisconnected|LogDirectoryOffline|DiskFull)"']
    target_matchers: ['code =~ "broker-down|voter-down|failure-detected|no-controller|partition-(offline|under-replicated|under-min-isr)|election-waits|deletion-blocked|moves-stalled|backup-(late|failing)|check-failed"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasBrokerDown"']
    target_matchers: ['alertname = "BarnabasNotScraped"']
    equal: [job]

  # Without a quorum, brokers lose their sessions. Then, and on a full disk, neither consumers nor transactions can commit.
  - source_matchers: ['alertname = "BarnabasQuorumNoLeader"']
    target_matchers: ['alertname =~ "Barnabas(ZooKeeperDisconnected|TopicConfigInDoubt|BrokerNotRunning)"']
    equal: [job]
  - source_matchers: ['alertname =~ "Barnabas(QuorumNoLeader|ZooKeeperDisconnected)"']
    target_matchers: ['code =~ "quorum-unavailable|zookeeper-disconnected|cleanup-suspended"']
    equal: [job]
  - source_matchers: ['alertname =~ "Barnabas(QuorumNoLeader|DiskFull)"']
    target_matchers: ['alertname =~ "BarnabasConsumerGroup.*|BarnabasShareGroupLagGrowing|BarnabasTransactionBlocksGroups"']
    equal: [job]

  # Two alerts about one fault: the more specific notifies.
  - source_matchers: ['alertname = "BarnabasDiskFull"']
    target_matchers: ['alertname =~ "BarnabasDisk(SpaceLow|FillingUp)"']
    equal: [job, instance, dir]
  - source_matchers: ['alertname = "BarnabasTeamOverLimit"']
    target_matchers: ['code = "team-over-limit"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasQuorumVoterLagging"']
    target_matchers: ['alertname = "BarnabasQuorumVoterDown"']
    equal: [job, node_id]
  - source_matchers: ['alertname =~ "Barnabas(ClientsDenied|RecordsRejected)"']
    target_matchers: ['alertname = "BarnabasAuthorizationDenials"']
    equal: [job]

  # A critical alert stands for the problem of the same fault.
  - source_matchers: ['alertname = "BarnabasDiskFull"']
    target_matchers: ['code =~ "disk-full|disk-above-limit"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasLogDirectoryOffline"']
    target_matchers: ['code = "log-dir-offline"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasLogDamaged"']
    target_matchers: ['code =~ "replicas-damaged|repair-failing"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasOfflinePartitions"']
    target_matchers: ['code =~ "partition-offline|election-waits"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasUnderMinISR"']
    target_matchers: ['code =~ "partition-under-(min-isr|replicated)"']
    equal: [job]

  # BarnabasProblem, which is critical, stands for a warning of the same fault.
  - source_matchers: ['alertname = "BarnabasProblem"', 'code =~ "partition-under-(min-isr|replicated)"']
    target_matchers: ['alertname = "BarnabasUnderReplicatedPartitions"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasProblem"', 'code = "voter-down"']
    target_matchers: ['alertname = "BarnabasQuorumVoterDown"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasProblem"', 'code =~ "backup-(late|failing)"']
    target_matchers: ['alertname = "BarnabasBackupLate"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasProblem"', 'code =~ "mirror-(link|topic)"']
    target_matchers: ['alertname = "BarnabasMirrorBehind"']
    equal: [job]
  - source_matchers: ['alertname = "BarnabasProblem"', 'code = "tiered-storage-failing"']
    target_matchers: ['alertname = "BarnabasTieredStorageFailing"']
    equal: [job]

# Prometheus alerting rules for one cluster, scraped as job="barnabas" with the
# default metric names. BarnabasNotScraped fires if the job has another name.
# alertmanager.yml keeps the consequences of a fault from notifying.
# Each alert has a section in docs/operate/monitoring.md.
#
# An older Prometheus rejects the whole file for one field or function that it lacks. So an alert that
# must outlast a pause in its condition reads its own ALERTS series, and does not use keep_firing_for.
groups:
  - name: barnabas
    rules:
      # When an agent dies with its machine, nothing marks its series as stale, and queries return their
      # last values for five minutes. A silence of 90 seconds counts only if the job is scraped more often.
      - record: instance:barnabas_reporting
        expr: >-
          up{job="barnabas"} == 1
          unless (time() - timestamp(up{job="barnabas"}) > 90 and on (job) count_over_time(up{job="barnabas"}[260s]) > 3)

      # The instance that each broker id was last scraped at. The rule reads itself, so that it outlasts an outage.
      - record: instance:barnabas_broker_last_seen
        expr: >-
          topk by (job, broker_id) (1, timestamp(barnabas_broker_info{job="barnabas"})
          or max_over_time(instance:barnabas_broker_last_seen{job="barnabas"}[1h]))

      # Its scrape fails; or its peers know it, but it is silent; or they have lost it, and it has not said why.
      - record: instance:barnabas_broker_down
        expr: >-
          up{job="barnabas"} == 0
          or 0 * max without (broker_id, cluster_id) (
            (instance:barnabas_broker_last_seen{job="barnabas"}
              and on (job, broker_id) barnabas_peer_registered{job="barnabas"}
              unless on (job, instance) instance:barnabas_reporting{job="barnabas"})
            or (instance:barnabas_broker_last_seen{job="barnabas"}
              and on (job, broker_id) max by (job, broker_id) (barnabas_peer_registered{job="barnabas"}) == 0
              unless on (job, instance) kafka_server_kafkaserver_brokerstate{job="barnabas"} < 3
              unless on (job, instance) barnabas_zookeeper_connected{job="barnabas"} == 0))

      # A group's series move with its coordinator. These stay.
      - record: group:barnabas_consumer_lag_seconds
        expr: >-
          max by (job, group, topic) (barnabas_consumer_group_lag_seconds{job="barnabas"}
          and on (job, instance) instance:barnabas_reporting{job="barnabas"})

      - record: group:barnabas_consumer_lagging_records
        expr: >-
          max by (job, group, topic) (barnabas_consumer_group_lagging_records{job="barnabas"}
          and on (job, instance) instance:barnabas_reporting{job="barnabas"})

      # The series moves with a topic's leaders. This one stays.
      - record: topic:barnabas_open_transaction_seconds
        expr: max by (job, topic) (max_over_time(barnabas_open_transaction_seconds{job="barnabas"}[2m]))

      # The lag of a group that commits no progress. A lag of no seconds is only markers and aborted records,
      # unless an open transaction holds the records back. The last term adds the labels of the group's coordinator.
      # It keeps those that the stall began with, because new labels would restart the alert.
      - record: instance:barnabas_consumer_stalled_lag
        expr: >-
          (max by (job, group, topic) (max_over_time(barnabas_consumer_group_max_partition_lag{job="barnabas"}[2m])) > 1
            and max by (job, group, topic) (max_over_time(barnabas_consumer_group_committed_offsets{job="barnabas"}[2m]))
              == min by (job, group, topic) (min_over_time(barnabas_consumer_group_committed_offsets{job="barnabas"}[2m]))
            unless (max_over_time(group:barnabas_consumer_lag_seconds{job="barnabas"}[2m]) == 0
              unless on (job, topic) topic:barnabas_open_transaction_seconds{job="barnabas"} > 30))
          + on (job, group, topic) group_right () 0 * topk by (job, group, topic) (1,
            instance:barnabas_consumer_stalled_lag{job="barnabas"}
            or on (job, group, topic) max_over_time(barnabas_consumer_group_max_partition_lag{job="barnabas"}[2m]))

      - record: group:barnabas_share_lag_seconds
        expr: >-
          max by (job, group, topic) (barnabas_share_group_lag_seconds{job="barnabas"}
          and on (job, instance) instance:barnabas_reporting{job="barnabas"})

      # The consumer groups that hold the progress of the queues' replays. The label queue has the share group.
      - record: group:barnabas_share_replay
        expr: >-
          label_replace(label_replace(0 * max by (job, group) (max_over_time(barnabas_share_group_lag{job="barnabas"}[10m])),
          "queue", "$1", "group", "(.+)"), "group", "${1}.replay", "group", "(.+)")

      # Each broker reports some of a share group's partitions. Those that keep up would add only noise.
      - record: group:barnabas_share_lagging_records
        expr: >-
          sum by (job, group, topic) (barnabas_share_group_lagging_records{job="barnabas"}
          and barnabas_share_group_lag_seconds{job="barnabas"} > on (job, group, topic) group_left () group:barnabas_share_lag_seconds{job="barnabas"} / 2
          and on (job, instance) instance:barnabas_reporting{job="barnabas"})

      # Lag grows if the oldest record gets older and the records that wait get no fewer. A group that
      # works through a burst, or replays history, fails one of the two. A console consumer never commits
      # in the group that it makes up.
      #
      # The group must have had a member in the last two minutes. One without a commit has no max_partition_lag,
      # and has a lag in seconds only for those two minutes, even if no scrape has seen its member.
      - record: group:barnabas_consumer_growing_lag_seconds
        expr: >-
          group:barnabas_consumer_lag_seconds{job="barnabas", group!~"console-consumer-[0-9]+"} > 90
          and delta(group:barnabas_consumer_lag_seconds{job="barnabas"}[3m]) > 0
          and delta(group:barnabas_consumer_lagging_records{job="barnabas"}[3m]) >= 0
          unless on (job, group, topic) (barnabas_consumer_group_max_partition_lag{job="barnabas"}
            unless on (job, group) max_over_time(barnabas_consumer_group_members{job="barnabas"}[2m]) > 0)

      # Without a commit, lag can only grow, so one sample shows it.
      - record: group:barnabas_consumer_uncommitted_growing_lag_seconds
        expr: >-
          group:barnabas_consumer_lag_seconds{job="barnabas", group!~"console-consumer-[0-9]+"} > 90
          unless on (job, group, topic) barnabas_consumer_group_max_partition_lag{job="barnabas"}

      - record: group:barnabas_share_growing_lag_seconds
        expr: >-
          group:barnabas_share_lag_seconds{job="barnabas"} > 90
          and delta(group:barnabas_share_lag_seconds{job="barnabas"}[3m]) > 0
          and delta(group:barnabas_share_lagging_records{job="barnabas"}[3m]) >= 0

      # Denials of the requests that producers and consumers need. A denied Produce counts as rejected records.
      - record: job:barnabas_client_denials:increase3m
        expr: >-
          sum by (job) (increase(kafka_network_requestmetrics_errors_total{job="barnabas", error=~".*_AUTHORIZATION_FAILED",
          request=~"Metadata|FindCoordinator|InitProducerId|Fetch|ShareFetch|JoinGroup|.*Heartbeat|.*OffsetCommit|Add.*ToTxn"}[3m]))

      - alert: BarnabasNotScraped
        expr: absent(barnabas_build_info{job="barnabas"}) and absent(barnabas_broker_info{job="barnabas"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No broker is scraped under the job that these rules name, so no other alert can fire"
          runbook: docs/operate/monitoring.md#barnabasnotscraped

      - alert: BarnabasProblem
        expr: sum by (job, code) (barnabas_problems{job="barnabas", severity!="warning"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The cluster has the problem {{ $labels.code }}; barnabas status has the remedy"
          runbook: docs/operate/monitoring.md#barnabasproblem

      # One team's consumer is no risk to the cluster. The alerts on groups carry the group's name, which this metric lacks.
      - alert: BarnabasWarning
        expr: sum by (job, code) (barnabas_problems{job="barnabas", severity="warning", code!~"group-(stalled|near-retention|lost-records)"}) > 0
        for: 60m
        labels:
          severity: warning
        annotations:
          summary: "The cluster has the warning {{ $labels.code }}; barnabas status has the remedy"
          runbook: docs/operate/monitoring.md#barnabaswarning

      # The alert outlasts the broker's return, so that catching up notifies nobody.
      - alert: BarnabasBrokerDown
        expr: >-
          instance:barnabas_broker_down{job="barnabas"}
          or (max_over_time(instance:barnabas_broker_down{job="barnabas"}[2m])
            and on (job, instance) ALERTS{alertname="BarnabasBrokerDown", alertstate="firing"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Broker {{ $labels.instance }} is down, or does not respond to scrapes"
          runbook: docs/operate/monitoring.md#barnabasbrokerdown

      - alert: BarnabasBrokerNotRunning
        expr: kafka_server_kafkaserver_brokerstate{job="barnabas"} != 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.instance }} is stuck in startup or shutdown"
          runbook: docs/operate/monitoring.md#barnabasbrokernotrunning

      - alert: BarnabasControllerCount
        expr: >-
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job="barnabas"}) == 0
          or sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{job="barnabas"}
          and on (job, instance) instance:barnabas_reporting{job="barnabas"}) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The cluster has {{ $value }} active controllers"
          runbook: docs/operate/monitoring.md#barnabascontrollercount

      - alert: BarnabasOfflinePartitions
        expr: sum by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{job="barnabas"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions have no leader"
          runbook: docs/operate/monitoring.md#barnabasofflinepartitions

      - alert: BarnabasUnderReplicatedPartitions
        expr: kafka_server_replicamanager_underreplicatedpartitions{job="barnabas"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} are under-replicated"
          runbook: docs/operate/monitoring.md#barnabasunderreplicatedpartitions

      - alert: BarnabasUnderMinISR
        expr: kafka_server_replicamanager_underminisrpartitioncount{job="barnabas"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} reject acks=all"
          runbook: docs/operate/monitoring.md#barnabasunderminisr

      - alert: BarnabasUncleanLeaderElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{job="barnabas"}[10m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "A replica outside the ISR became leader"
          runbook: docs/operate/monitoring.md#barnabasuncleanleaderelection

      - alert: BarnabasCommittedRecordsTruncated
        expr: barnabas_truncated_committed_records_total{job="barnabas"} > 0 and barnabas_set_aside_records{job="barnabas"} > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} set aside {{ $value }} committed records"
          runbook: docs/operate/monitoring.md#barnabascommittedrecordstruncated

      - alert: BarnabasLogDamaged
        expr: barnabas_damaged_partitions{job="barnabas"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot repair {{ $value }} partitions"
          runbook: docs/operate/monitoring.md#barnabaslogdamaged

      - alert: BarnabasMirrorBehind
        expr: >-
          max by (job, link) (barnabas_mirror_lag_seconds{job="barnabas"} > 60
          or barnabas_mirror_stopped_partitions{job="barnabas"} > 0 or barnabas_mirror_problems{job="barnabas"} > 0)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Link {{ $labels.link }} does not keep up with its source"
          runbook: docs/operate/monitoring.md#barnabasmirrorbehind

      - alert: BarnabasTieredStorageFailing
        expr: barnabas_tier_problems{job="barnabas"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Tiered storage fails or lags on {{ $labels.instance }}"
          runbook: docs/operate/monitoring.md#barnabastieredstoragefailing

      - alert: BarnabasScrubFailing
        expr: increase(barnabas_scrub_errors_total{job="barnabas"}[1d]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot read files in {{ $labels.dir }}"
          runbook: docs/operate/monitoring.md#barnabasscrubfailing

      - alert: BarnabasLogDirectoryOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount{job="barnabas"} > 0
        labels:
          severity: critical
        annotations:
          summary: "A log directory of {{ $labels.instance }} is offline"
          runbook: docs/operate/monitoring.md#barnabaslogdirectoryoffline

      - alert: BarnabasTeamOverLimit
        expr: >-
          label_replace(sum by (job, team) (barnabas_team_stored_bytes{job="barnabas"})
            > max by (job, team) (barnabas_team_max_bytes{job="barnabas"}), "limit", "max.total.bytes", "", "")
          or label_replace(sum by (job, team) (barnabas_team_partitions{job="barnabas"})
            > max by (job, team) (barnabas_team_max_partitions{job="barnabas"}), "limit", "max.total.partitions", "", "")
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Team {{ $labels.team }} is over its {{ $labels.limit }}; barnabas teams list has its contact"
          runbook: docs/operate/monitoring.md#barnabasteamoverlimit

      # Six hours even out the segments that retention deletes. The second term needs an hour of history, and
      # ends the alert once a growth has stopped, as after a move of replicas.
      - alert: BarnabasDiskFillingUp
        expr: >-
          predict_linear(barnabas_log_dir_free_bytes{job="barnabas"}[6h], 24 * 3600) < 0
          and barnabas_log_dir_free_bytes{job="barnabas"} - 24 * (barnabas_log_dir_free_bytes{job="barnabas"} offset 1h
            - barnabas_log_dir_free_bytes{job="barnabas"}) < 0
        for: 90m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} will be full within a day at its present growth"
          runbook: docs/operate/monitoring.md#barnabasdiskfillingup

      - alert: BarnabasDiskSpaceLow
        expr: barnabas_log_dir_free_bytes{job="barnabas"} / barnabas_log_dir_capacity_bytes{job="barnabas"} < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free"
          runbook: docs/operate/monitoring.md#barnabasdiskspacelow

      - alert: BarnabasDiskFull
        expr: barnabas_log_dir_full{job="barnabas"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full and rejects appends"
          runbook: docs/operate/monitoring.md#barnabasdiskfull

      - alert: BarnabasTopicConfigInDoubt
        expr: barnabas_topics_config_in_doubt{job="barnabas"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cleanup of {{ $value }} topics is suspended on {{ $labels.instance }}"
          runbook: docs/operate/monitoring.md#barnabastopicconfigindoubt

      - alert: BarnabasZooKeeperDisconnected
        expr: barnabas_zookeeper_connected{job="barnabas"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is disconnected from ZooKeeper"
          runbook: docs/operate/monitoring.md#barnabaszookeeperdisconnected

      - alert: BarnabasQuorumNoLeader
        expr: barnabas_quorum_serving{job="barnabas"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Voter {{ $labels.instance }} has no leader"
          runbook: docs/operate/monitoring.md#barnabasquorumnoleader

      - alert: BarnabasQuorumVoterDown
        expr: barnabas_quorum_member_up{job="barnabas", voter="true"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The leader does not hear from voter {{ $labels.node_id }}"
          runbook: docs/operate/monitoring.md#barnabasquorumvoterdown

      - alert: BarnabasQuorumVoterLagging
        expr: barnabas_quorum_member_lag_entries{job="barnabas", voter="true"} > 1000 unless barnabas_quorum_member_responding{job="barnabas"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Voter {{ $labels.node_id }} lacks {{ $value }} entries"
          runbook: docs/operate/monitoring.md#barnabasquorumvoterlagging

      - alert: BarnabasQuorumDiverged
        expr: increase(barnabas_quorum_digest_mismatches_total{job="barnabas"}[30m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "The znodes of {{ $labels.instance }} differed from the leader's"
          runbook: docs/operate/monitoring.md#barnabasquorumdiverged

      # Letters that wait for a replay raise BarnabasShareGroupDeadLetters, which names the queue.
      - alert: BarnabasConsumerGroupStalled
        expr: instance:barnabas_consumer_stalled_lag{job="barnabas"} unless on (job, group) group:barnabas_share_replay{job="barnabas"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }} lags on {{ $labels.topic }} and commits no progress; barnabas why --group {{ $labels.group }} has the cause"
          runbook: docs/operate/monitoring.md#barnabasconsumergroupstalled

      # The second term bridges the pauses of a consumer that is restarted every five minutes, and never commits.
      # The fourth keeps the alert until a first commit: a consumer that hangs leaves its group, which then has no series.
      # A stalled group has its alert. An inhibition would not do: this alert ends later, and would then notify.
      - alert: BarnabasConsumerGroupLagGrowing
        expr: >-
          (max_over_time(group:barnabas_consumer_growing_lag_seconds{job="barnabas"}[2m])
            or (max_over_time(group:barnabas_consumer_uncommitted_growing_lag_seconds{job="barnabas"}[5m])
              and max_over_time(group:barnabas_consumer_uncommitted_growing_lag_seconds{job="barnabas"}[6m] offset 7m))
            or (max_over_time(group:barnabas_consumer_growing_lag_seconds{job="barnabas"}[5m])
              and on (job, group, topic) ALERTS{alertname="BarnabasConsumerGroupLagGrowing", alertstate="firing"})
            or (max_over_time(group:barnabas_consumer_uncommitted_growing_lag_seconds{job="barnabas"}[3h])
              and on (job, group, topic) ALERTS{alertname="BarnabasConsumerGroupLagGrowing", alertstate="firing"}
              unless on (job, group, topic) barnabas_consumer_group_max_partition_lag{job="barnabas"}
              unless group:barnabas_consumer_lag_seconds{job="barnabas"} <= 90))
          unless on (job, group, topic) ALERTS{alertname="BarnabasConsumerGroupStalled", alertstate="firing"}
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }} and does not catch up; barnabas why --group {{ $labels.group }} has the cause"
          runbook: docs/operate/monitoring.md#barnabasconsumergrouplaggrowing

      - alert: BarnabasShareGroupLagGrowing
        expr: >-
          max_over_time(group:barnabas_share_growing_lag_seconds{job="barnabas"}[2m])
          or (max_over_time(group:barnabas_share_growing_lag_seconds{job="barnabas"}[5m])
            and on (job, group, topic) ALERTS{alertname="BarnabasShareGroupLagGrowing", alertstate="firing"})
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Records in {{ $labels.topic }} have waited {{ $value | humanizeDuration }} for share group {{ $labels.group }}; barnabas why --group {{ $labels.group }} has the cause"
          runbook: docs/operate/monitoring.md#barnabassharegrouplaggrowing

      # Lag in seconds leaves out what a transaction holds back. So no other alert finds a queue behind one,
      # or a group that still commits in its other partitions. A queue with a delay is blocked only once that has passed.
      - alert: BarnabasTransactionBlocksGroups
        expr: >-
          topic:barnabas_open_transaction_seconds{job="barnabas"} > 360
          and on (job, topic) (min_over_time(barnabas_consumer_group_max_partition_lag{job="barnabas"}[2m]) > 1
            or (min_over_time(barnabas_share_group_lag{job="barnabas"}[2m]) > 0
              unless on (job, group, topic) (max_over_time(barnabas_share_group_delay_seconds{job="barnabas"}[2m]) + 360
                >= on (job, topic) group_left () topic:barnabas_open_transaction_seconds{job="barnabas"})))
          unless on (job, topic) max_over_time(ALERTS{alertname="BarnabasConsumerGroupStalled", alertstate="firing"}[3m])
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "A transaction has been open in {{ $labels.topic }} for {{ $value | humanizeDuration }}, and read_committed groups wait behind it"
          runbook: docs/operate/monitoring.md#barnabastransactionblocksgroups

      - alert: BarnabasLoginsFailing
        expr: >-
          sum by (job) (increase(barnabas_failed_logins_total{job="barnabas"}[3m])) > 0
          or (sum by (job) (increase(barnabas_failed_logins_total{job="barnabas"}[6m])) > 0
            and on (job) ALERTS{alertname="BarnabasLoginsFailing", alertstate="firing"})
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Logins keep failing; barnabas clients --failing names the client"
          runbook: docs/operate/monitoring.md#barnabasloginsfailing

      - alert: BarnabasRecordsRejected
        expr: >-
          sum by (job) (increase(barnabas_rejected_records_total{job="barnabas"}[3m])) > 0
          or (sum by (job) (increase(barnabas_rejected_records_total{job="barnabas"}[6m])) > 0
            and on (job) ALERTS{alertname="BarnabasRecordsRejected", alertstate="firing"})
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Produced records keep being rejected; barnabas clients --failing names the producer"
          runbook: docs/operate/monitoring.md#barnabasrecordsrejected

      - alert: BarnabasSchemaValidationFailing
        expr: >-
          sum by (job, outcome) (increase(barnabas_schema_validation_records_total{job="barnabas"}[3m])) > 0
          or (sum by (job, outcome) (increase(barnabas_schema_validation_records_total{job="barnabas"}[6m])) > 0
            and on (job, outcome) ALERTS{alertname="BarnabasSchemaValidationFailing", alertstate="firing"})
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "Schema validation keeps ending with the outcome {{ $labels.outcome }}"
          runbook: docs/operate/monitoring.md#barnabasschemavalidationfailing

      - alert: BarnabasClientsDenied
        expr: >-
          job:barnabas_client_denials:increase3m{job="barnabas"} > 0
          or (max_over_time(job:barnabas_client_denials:increase3m{job="barnabas"}[3m]) > 0
            and on (job) ALERTS{alertname="BarnabasClientsDenied", alertstate="firing"})
        for: 6m
        labels:
          severity: warning
        annotations:
          summary: "The ACLs keep denying a producer or consumer; barnabas clients --failing names it"
          runbook: docs/operate/monitoring.md#barnabasclientsdenied

      - alert: BarnabasProduceLatencyHigh
        expr: histogram_quantile(0.99, rate(barnabas_request_duration_seconds_bucket{job="barnabas", request="Produce"}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "1% of Produce requests on {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          runbook: docs/operate/monitoring.md#barnabasproducelatencyhigh

      - alert: BarnabasAuthorizationDenials
        expr: rate(barnabas_authorization_denials_total{job="barnabas"}[5m]) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} denies {{ $value | humanize }} operations per second; barnabas clients --failing names the client"
          runbook: docs/operate/monitoring.md#barnabasauthorizationdenials

      - alert: BarnabasBackupLate
        expr: max by (job) (barnabas_backup_max_lag_seconds{job="barnabas"}) unless max by (job) (barnabas_backup_age_seconds{job="barnabas"} <= barnabas_backup_max_lag_seconds{job="barnabas"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The backup is older than {{ $value | humanizeDuration }}, or the controller takes none"
          runbook: docs/operate/monitoring.md#barnabasbackuplate

      - alert: BarnabasCertificateExpiring
        expr: barnabas_certificate_expiry_timestamp_seconds{job="barnabas"} - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/operate/monitoring.md#barnabascertificateexpiring

      - alert: BarnabasFileDescriptorsLow
        expr: process_open_fds{job="barnabas"} / process_max_fds{job="barnabas"} > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          runbook: docs/operate/monitoring.md#barnabasfiledescriptorslow

      # The second term finds a group that has dropped records before its first scrape.
      - alert: BarnabasShareGroupDropsRecords
        expr: >-
          sum by (job, group) (increase(barnabas_share_group_dropped_records_total{job="barnabas"}[15m]) > 0
          or (barnabas_share_group_dropped_records_total{job="barnabas"} > 0
          unless (barnabas_share_group_dropped_records_total{job="barnabas"} offset 15m
            or max_over_time(barnabas_share_group_dropped_records_total{job="barnabas"}[1d] offset 15m)) > 0))
        labels:
          severity: critical
        annotations:
          summary: "Share group {{ $labels.group }} has dropped about {{ $value | humanize }} records"
          runbook: docs/operate/monitoring.md#barnabassharegroupdropsrecords

      # The first two terms are those of the alert above. The third finds the letters that wait for a queue's next replay.
      - alert: BarnabasShareGroupDeadLetters
        expr: >-
          sum by (job, group) (increase(barnabas_share_group_dead_letters_total{job="barnabas"}[15m]) > 0
          or (barnabas_share_group_dead_letters_total{job="barnabas"} > 0
          unless (barnabas_share_group_dead_letters_total{job="barnabas"} offset 15m
            or max_over_time(barnabas_share_group_dead_letters_total{job="barnabas"}[1d] offset 15m)) > 0))
          or max by (job, group) (label_replace(group:barnabas_share_replay{job="barnabas"}
            and on (job, group) max_over_time(group:barnabas_consumer_lag_seconds{job="barnabas"}[2m]) > 0,
            "group", "$1", "queue", "(.+)"))
        labels:
          severity: warning
        annotations:
          summary: "Jobs of share group {{ $labels.group }} have become dead letters; barnabas why --group {{ $labels.group }} counts them"
          runbook: docs/operate/monitoring.md#barnabassharegroupdeadletters

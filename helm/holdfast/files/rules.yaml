# Rules for Prometheus, as they are: no template. docs/runbook.md has a section for each alert.
#
# critical: clients get errors, or acknowledged writes are at risk. Somebody should get up.
# warning: the cluster bears it for now, and has less to spare. Somebody should look today.
#
# A cluster is told from others by namespace and job. Where there is no namespace, the label is empty.
groups:
  - name: holdfast.recording
    rules:
      - record: job:holdfast_requests:rate5m
        expr: sum by (namespace, job) (rate(holdfast_requests_total[5m]))
      - record: job:holdfast_requests_5xx:ratio_rate5m
        expr: |
          sum by (namespace, job) (rate(holdfast_requests_total{code="5xx"}[5m]))
            / (sum by (namespace, job) (rate(holdfast_requests_total[5m])) > 0)
      - record: job:holdfast_nodes_down:max
        expr: |
          max by (namespace, job) (
            sum by (namespace, job, instance) (holdfast_nodes{state!="left"})
              - on (namespace, job, instance) holdfast_nodes_up
          )
      - record: instance:holdfast_commit_duration_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(holdfast_commit_duration_seconds_bucket[5m])))
      - record: instance:holdfast_log_sync_duration_seconds:p99_rate5m
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(holdfast_log_sync_duration_seconds_bucket[5m])))

  - name: holdfast.nodes
    rules:
      - alert: HoldfastAbsent
        expr: absent(holdfast_build_info)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No node of Holdfast is scraped.
          description: Prometheus has had no metrics of any Holdfast node for 5 minutes. All nodes are down, or it does not find them.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastabsent
      - alert: HoldfastNodeDown
        expr: job:holdfast_nodes_down:max > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} of the nodes of {{ $labels.job }} do not answer gossip.'
          description: Other nodes have not heard from {{ $value }} nodes of {{ $labels.job }} for 2 minutes. Their shards are served by others as long as a majority of each shard's replicas is up.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastnodedown
      - alert: HoldfastNodeNotScraped
        expr: |
          count by (namespace, job) (holdfast_started)
            < max by (namespace, job) (sum by (namespace, job, instance) (holdfast_nodes{state=~"in|leaving"}))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Prometheus does not see all nodes of {{ $labels.job }}.
          description: Prometheus has metrics of only {{ $value }} nodes of {{ $labels.job }}, and the cluster has more. What is wrong with the others shows nowhere.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastnodenotscraped
      - alert: HoldfastNodeNotReady
        expr: holdfast_ready == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} is not ready.
          description: Node {{ $labels.instance }} has not been ready for 10 minutes, so that no clients are sent to it. Its /readyz says why.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastnodenotready
      - alert: HoldfastNodeSelfDrained
        expr: holdfast_self_drained == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} drained itself because it is not well.
          description: Node {{ $labels.instance }} ran short of memory, or handlers on it do not end. Others have its shards; it takes none until it is started again.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastnodeselfdrained
      - alert: HoldfastStuckHandlers
        expr: holdfast_stuck_handlers > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} handlers on {{ $labels.instance }} do not end.'
          description: '{{ $value }} handlers on {{ $labels.instance }} ran into their time limit and go on. Their objects are refused on that node; at 8 of them the node drains itself.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfaststuckhandlers
      - alert: HoldfastMemoryHigh
        expr: holdfast_memory_used_bytes / (holdfast_memory_limit_bytes > 0) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} needs {{ $value | humanizePercentage }} of the memory that it may take.
          description: At 90 % the node drains itself, and others get its objects with what they need.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastmemoryhigh
      - alert: HoldfastCertificateExpires
        expr: |
          holdfast_peer_certificate_expiry_timestamp_seconds - time()
            < clamp_max((holdfast_peer_certificate_expiry_timestamp_seconds - holdfast_peer_certificate_issue_timestamp_seconds) / 5, 14 * 24 * 3600)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The internal certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Then no node talks to {{ $labels.instance }} any more, and it to none.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastcertificateexpires

      - alert: HoldfastCertificateInvalid
        expr: holdfast_peer_certificate_invalid == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The renewed internal certificate of {{ $labels.instance }} cannot be used.
          description: The one from before is kept until it expires; a restart of the node would fail.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastcertificateinvalid

  - name: holdfast.shards
    rules:
      - alert: HoldfastShardsWithoutOwner
        expr: |
          max by (namespace, job) (holdfast_shards_without_owner) > 0
          or
          (
            max by (namespace, job) (holdfast_shards) - sum by (namespace, job) (holdfast_shards_owned) > 0
            and
            max by (namespace, job) (holdfast_control_leader) == 0
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} shards of {{ $labels.job }} have no owner.'
          description: Calls to the objects of {{ $value }} shards get 503. A failover takes about a second, so this is none.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastshardswithoutowner
      - alert: HoldfastNoControlLeader
        expr: max by (namespace, job) (holdfast_control_has_leader) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The control group of {{ $labels.job }} has no leader.
          description: A majority of the nodes that vote in the control group is down or cut off. Shards that have their own majority are served; nothing is repaired, moved, joined or decommissioned.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastnocontrolleader
      - alert: HoldfastShardsLost
        expr: max by (namespace, job) (holdfast_shards_lost) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} shards of {{ $labels.job }} have lost a majority of their disks.'
          description: What was acknowledged in {{ $value }} shards may be gone. Nothing is done by itself; an operator has to decide.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastshardslost
      - alert: HoldfastShardsUnderReplicated
        expr: sum by (namespace, job) (holdfast_shards_under_replicated) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} shards of {{ $labels.job }} have fewer replicas than they should.'
          description: A replica of {{ $value }} shards has not answered its owner for 15 minutes. The loss of one more can stop them.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastshardsunderreplicated
      - alert: HoldfastReplicaStopped
        expr: holdfast_replicas_stopped > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} have stopped.'
          description: They could not be opened, or met something that they must not skip, such as damage on the disk. Their shards have one replica less.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastreplicastopped
      - alert: HoldfastReplicaStalled
        expr: holdfast_replicas_stalled > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} stand still.'
          description: Entries of their shards are committed, and the state on this node does not take them. Its disk does not answer, as a rule.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastreplicastalled
      - alert: HoldfastReplicaLag
        expr: holdfast_replica_lag_entries > 10000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A follower of shards on {{ $labels.instance }} is {{ $value }} entries behind.
          description: It has been that far behind for 15 minutes. It cannot take over, and a failover to another may have to wait for it.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastreplicalag
      - alert: HoldfastRebalanceStalled
        expr: |
          (
            max by (namespace, job) (holdfast_shards_moving) > 0
            or
            max by (namespace, job) (holdfast_nodes{state="leaving"}) > 0
          )
          and
          sum by (namespace, job) (increase(holdfast_rebalance_steps_total{outcome="ok"}[30m])) == 0
          unless
          job:holdfast_nodes_down:max > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Shards of {{ $labels.job }} do not get to where they belong.
          description: Shards are to move, or a node is being decommissioned, no node is down, and for an hour no step was made.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastrebalancestalled
      - alert: HoldfastElectionStorm
        expr: |
          sum by (namespace, job) (increase(holdfast_elections_won_total[10m]))
            > 4 * max by (namespace, job) (holdfast_shards)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Shards of {{ $labels.job }} elect leaders again and again.
          description: There were {{ $value | humanize }} elections in 10 minutes. Each one stops its shard for about a second.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastelectionstorm
      - alert: HoldfastSnapshotsFail
        expr: sum by (namespace, job, instance) (increase(holdfast_snapshots_taken_total{outcome="error"}[30m])) > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} cannot cut its log.
          description: Making the state durable has failed {{ $value | humanize }} times in half an hour, so the log of some shards only grows.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastsnapshotsfail

  - name: holdfast.requests
    rules:
      - alert: HoldfastErrors
        expr: job:holdfast_requests_5xx:ratio_rate5m > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail.'
          description: More than 1 % of the requests have been answered with 5xx for 10 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfasterrors
      - alert: HoldfastManyErrors
        expr: job:holdfast_requests_5xx:ratio_rate5m > 0.1 and job:holdfast_requests:rate5m > 0.2
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail.'
          description: More than 10 % of the requests have been answered with 5xx for 3 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastmanyerrors
      - alert: HoldfastUnknownOutcomes
        expr: sum by (namespace, job) (rate(holdfast_request_errors_total{reason="outcome_unknown"}[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Clients of {{ $labels.job }} are not told what became of their calls.
          description: '{{ $value | humanize }} calls a second have ended with outcome_unknown for 10 minutes. A node that dies causes some, once; this goes on.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastunknownoutcomes
      - alert: HoldfastOverloaded
        expr: |
          (
            sum by (namespace, job) (rate(holdfast_request_errors_total{reason=~"overloaded|mailbox_full"}[5m]))
              + sum by (namespace, job) (rate(holdfast_connections_rejected_total[5m]))
          )
            / sum by (namespace, job) (rate(holdfast_requests_total[5m]))
            > 0.01
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} refuses {{ $value | humanizePercentage }} of the requests because it has too much to do.'
          description: A bound of a node, or of single objects, is reached. Clients get 503, and nothing of these calls ran.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastoverloaded
      - alert: HoldfastQuarantinedObjects
        expr: holdfast_quarantined_objects > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} objects on {{ $labels.instance }} are quarantined.'
          description: They may have ended the processes of their owners, or panicked or ran into time limits again and again. Their callers get 503.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastquarantinedobjects
      - alert: HoldfastAlarmsLate
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(holdfast_alarm_delay_seconds_bucket[10m]))) > 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Alarms of {{ $labels.job }} run {{ $value | humanizeDuration }} late.
          description: One of a hundred alarms has begun more than a minute after its time for 10 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastalarmslate
      - alert: HoldfastAlarmsDropped
        expr: sum by (namespace, job) (increase(holdfast_alarm_runs_total{outcome="dropped"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: Alarms of {{ $labels.job }} were dropped.
          description: '{{ $value | humanize }} alarms failed in their last run within the last hour and will not come again.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastalarmsdropped
      - alert: HoldfastSocketsAwaitingOwner
        expr: sum by (namespace, job) (holdfast_sockets_awaiting_owner) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} WebSockets of {{ $labels.job }} wait for an owner of their object.'
          description: A failover gives them one within about two seconds. After 30 s they are closed with 1013.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastsocketsawaitingowner
      - alert: HoldfastSocketOwnerTimeouts
        expr: sum by (namespace, job) (increase(holdfast_socket_owner_timeouts_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: WebSockets of {{ $labels.job }} were closed because no owner was found.
          description: '{{ $value | humanize }} WebSockets were closed within 10 minutes after their object had had no owner for 30 s.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastsocketownertimeouts

  - name: holdfast.storage
    rules:
      - alert: HoldfastSlowCommits
        expr: instance:holdfast_commit_duration_seconds:p99_rate5m > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Commits on {{ $labels.instance }} take {{ $value | humanizeDuration }}.
          description: One of a hundred batches has taken more than half a second until it was durable on a majority, for 10 minutes. Answers wait for that.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastslowcommits
      - alert: HoldfastSlowDisk
        expr: instance:holdfast_log_sync_duration_seconds:p99_rate5m > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Syncs of the log on {{ $labels.instance }} take {{ $value | humanizeDuration }}.
          description: One of a hundred has taken more than a tenth of a second for 10 minutes. At half a second others take the node's shards.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastslowdisk
      - alert: HoldfastLogStalled
        expr: holdfast_log_stalled == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} does not answer.
          description: A write of the log has waited for a minute. The node is silent, so that others have taken its shards.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastlogstalled
      - alert: HoldfastDiskFilling
        expr: |
          predict_linear(holdfast_data_disk_free_bytes[6h], 24 * 3600) < holdfast_data_disk_reserve_bytes
          and
          holdfast_data_disk_free_bytes / holdfast_data_disk_size_bytes < 0.5
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is full within a day.
          description: If it goes on as in the last 6 hours, the node refuses writes within 24.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastdiskfilling
      - alert: HoldfastDiskLow
        expr: |
          (holdfast_data_disk_free_bytes - holdfast_data_disk_reserve_bytes) / holdfast_data_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full.
          description: '{{ $value | humanizePercentage }} of it are left before the node refuses writes.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfastdisklow
      - alert: HoldfastStorageFull
        expr: holdfast_storage_full == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.instance }} refuses writes because its disk is full.
          description: Calls that write to objects of its shards get 507. Reads go on.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/runbook.md#holdfaststoragefull

# Prometheus rules (a plain file, not a Helm template). docs/operations/runbook.md has a section per alert.
#
# critical: clients get errors or acknowledged writes are at risk. Page someone.
# warning: the cluster works, but has less redundancy or headroom. Investigate the same day.
#
# The namespace and job labels identify a cluster. The namespace is empty outside Kubernetes.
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
          summary: No Holdfast node is being scraped.
          description: Prometheus has had no Holdfast metrics for 5 minutes. Either all nodes are down or service discovery is broken.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastabsent
      - alert: HoldfastNodeDown
        expr: job:holdfast_nodes_down:max > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} nodes of {{ $labels.job }} are down.'
          description: Gossip has reported {{ $value }} nodes of {{ $labels.job }} as down for 2 minutes. Shards remain available while they have a quorum.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastnodedown
      - alert: HoldfastNodeNotScraped
        expr: |
          count by (namespace, job) (holdfast_started)
            < max by (namespace, job) (sum by (namespace, job, instance) (holdfast_nodes{state=~"in|leaving"}))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Some nodes of {{ $labels.job }} are not being scraped.
          description: Prometheus scrapes only {{ $value }} nodes of {{ $labels.job }}. Problems on the other nodes will not trigger alerts.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastnodenotscraped
      - alert: HoldfastNodeNotReady
        expr: holdfast_ready == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} is not ready.
          description: Node {{ $labels.instance }} has been unready for 10 minutes and receives no client traffic. Its /readyz endpoint gives the reason.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastnodenotready
      - alert: HoldfastNodeSelfDrained
        expr: holdfast_self_drained == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} is unhealthy and drained itself.
          description: Node {{ $labels.instance }} ran low on memory or has too many stuck handlers. It owns no shards until it is restarted.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastnodeselfdrained
      - alert: HoldfastStuckHandlers
        expr: holdfast_stuck_handlers > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} handlers on {{ $labels.instance }} are stuck.'
          description: '{{ $value }} handlers on {{ $labels.instance }} timed out and have not returned. Requests to their objects are rejected; at 8 stuck handlers the node drains itself.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfaststuckhandlers
      - alert: HoldfastMemoryHigh
        expr: holdfast_memory_used_bytes / (holdfast_memory_limit_bytes > 0) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit.
          description: At 90% the node drains itself, which moves its objects and their memory usage to other nodes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastmemoryhigh
      - alert: HoldfastCertificateExpires
        expr: |
          holdfast_peer_certificate_expiry_timestamp_seconds - time()
            < clamp_max((holdfast_peer_certificate_expiry_timestamp_seconds - holdfast_peer_certificate_issue_timestamp_seconds) / 5, 14 * 24 * 3600)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The peer certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Once it expires, {{ $labels.instance }} cannot communicate with other nodes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastcertificateexpires

      - alert: HoldfastCertificateInvalid
        expr: holdfast_peer_certificate_invalid == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The renewed peer certificate of {{ $labels.instance }} is invalid.
          description: The node uses the previous certificate until it expires. A restart would fail.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastcertificateinvalid

      - alert: HoldfastListenerCertificateExpires
        expr: |
          holdfast_tls_certificate_expiry_timestamp_seconds - time()
            < clamp_max((holdfast_tls_certificate_expiry_timestamp_seconds - holdfast_tls_certificate_issue_timestamp_seconds) / 5, 14 * 24 * 3600)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.listener }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Once it expires, clients refuse to connect to that listener.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastlistenercertificateexpires

      - alert: HoldfastConfigFileInvalid
        expr: holdfast_config_files_invalid == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A changed certificate, key, token or rules file of {{ $labels.instance }} is invalid.
          description: The node uses the previous content, so removed access is still granted. A restart would fail.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastconfigfileinvalid
      - alert: HoldfastSettingsDiffer
        expr: holdfast_setting_differs_seconds > 900
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The setting {{ $labels.setting }} differs on {{ $labels.instance }}.
          description: No node has changed it for {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastsettingsdiffer
      - alert: HoldfastClockNotTrusted
        expr: holdfast_clock_trusted == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The clock of {{ $labels.instance }} disagrees with its peers or has jumped.
          description: Nothing expires by it for now, and overdue alarms may wait.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastclocknottrusted
      - alert: HoldfastApplicationProblem
        expr: holdfast_application_problems > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A project on {{ $labels.instance }} is broken.
          description: Its requests fail, or will after a restart. Run 'holdfast status' for the reason.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastapplicationproblem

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
          description: Requests to objects in {{ $value }} shards get 503. A normal failover takes only about a second.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastshardswithoutowner
      - alert: HoldfastNoControlLeader
        expr: max by (namespace, job) (holdfast_control_has_leader) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The control group of {{ $labels.job }} has no leader.
          description: The control group has lost quorum. Shards with their own quorum remain available, but repair, rebalancing, joins and decommissions are blocked.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastnocontrolleader
      - alert: HoldfastControlQuorumLost
        expr: max by (namespace, job) (holdfast_control_quorum_lost) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Most voters of the control group of {{ $labels.job }} lost their data.
          description: The cluster cannot repair itself. Stop all nodes and run 'holdfast recover cluster' on the survivors.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastcontrolquorumlost
      - alert: HoldfastShardsLost
        expr: max by (namespace, job) (holdfast_shards_lost) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} shards of {{ $labels.job }} lost the data of a majority of their replicas.'
          description: Acknowledged writes in {{ $value }} shards may be lost. The shards stay unavailable until an operator runs 'holdfast recover'.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastshardslost
      - alert: HoldfastShardsUnderReplicated
        expr: sum by (namespace, job) (holdfast_shards_under_replicated) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} shards of {{ $labels.job }} are under-replicated.'
          description: '{{ $value }} shards have had an unreachable replica for 15 minutes. One more failure can lose quorum.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastshardsunderreplicated
      - alert: HoldfastReplicaStopped
        expr: holdfast_replicas_stopped > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} have stopped.'
          description: The replicas could not be opened or could not apply a log entry, for example because of disk corruption. Their shards are under-replicated.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastreplicastopped
      - alert: HoldfastReplicaSetAside
        expr: holdfast_replicas_set_aside > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has set aside {{ $value }} replicas.'
          description: The replicas differed from the rest of their shards. Their copies may hold acknowledged writes that the cluster lacks.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastreplicasetaside
      - alert: HoldfastReplicasDiffer
        expr: max by (namespace, job) (holdfast_shards_differing) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The replicas of {{ $value }} shards of {{ $labels.job }} differ.
          description: No version of the data has a majority, so none was replaced. Reads can depend on the owner. Run 'holdfast verify'.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastreplicasdiffer
      - alert: HoldfastReplicaStalled
        expr: holdfast_replicas_stalled > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} are stalled.'
          description: The replicas are not applying committed entries. The usual cause is an unresponsive disk.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastreplicastalled
      - alert: HoldfastReplicaLag
        expr: holdfast_replica_lag_entries > 10000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A follower of a shard owned by {{ $labels.instance }} is {{ $value }} entries behind.
          description: The follower has lagged for 15 minutes. It cannot become leader, and it may delay a failover.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastreplicalag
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
          summary: Rebalancing of {{ $labels.job }} is stalled.
          description: A rebalance or decommission has made no progress for an hour, although all nodes are up.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastrebalancestalled
      - alert: HoldfastScalingStalled
        expr: max by (namespace, job) (holdfast_scaler_settled) == 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} has not reached its requested size for an hour.'
          description: Scaling is waiting or slow. 'kubectl get holdfastcluster' shows the reason.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastscalingstalled
      - alert: HoldfastScalerDown
        expr: |
          count by (namespace, job) (holdfast_started)
          and
          max by (namespace, job) (max_over_time(holdfast_scaler_settled[1d]))
          unless
          max by (namespace, job) (holdfast_scaler_settled)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The scaler of {{ $labels.job }} is not running.
          description: The cluster keeps serving, but stays at {{ $value }} nodes whatever size is requested.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastscalerdown
      - alert: HoldfastElectionStorm
        expr: |
          sum by (namespace, job) (increase(holdfast_elections_won_total[10m]))
            > 4 * max by (namespace, job) (holdfast_shards)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Shards of {{ $labels.job }} have frequent leader elections.
          description: There were {{ $value | humanize }} elections in 10 minutes. Each makes its shard unavailable for about a second.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastelectionstorm
      - alert: HoldfastSnapshotsFail
        expr: sum by (namespace, job, instance) (increase(holdfast_snapshots_taken_total{outcome="error"}[30m])) > 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Snapshots are failing on {{ $labels.instance }}.
          description: '{{ $value | humanize }} snapshots failed in 30 minutes, so the Raft log of some shards is not being truncated.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastsnapshotsfail

  - name: holdfast.requests
    rules:
      - alert: HoldfastErrors
        expr: job:holdfast_requests_5xx:ratio_rate5m > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of requests to {{ $labels.job }} fail.'
          description: More than 1% of requests have returned 5xx for 10 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfasterrors
      - alert: HoldfastManyErrors
        expr: job:holdfast_requests_5xx:ratio_rate5m > 0.1 and job:holdfast_requests:rate5m > 0.2
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value | humanizePercentage }} of requests to {{ $labels.job }} fail.'
          description: More than 10% of requests have returned 5xx for 3 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastmanyerrors
      - alert: HoldfastUnknownOutcomes
        expr: sum by (namespace, job) (rate(holdfast_request_errors_total{reason="outcome_unknown"}[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Requests to {{ $labels.job }} end with an unknown outcome.
          description: '{{ $value | humanize }} requests per second have returned outcome_unknown for 10 minutes. A single node failure causes only a brief spike.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastunknownoutcomes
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
          summary: '{{ $labels.job }} rejects {{ $value | humanizePercentage }} of requests because of overload.'
          description: A node or object limit has been reached. Clients get 503, and the rejected requests have no effect.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastoverloaded
      - alert: HoldfastQuarantinedObjects
        expr: holdfast_quarantined_objects > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} objects on {{ $labels.instance }} are quarantined.'
          description: The objects are suspected of crashing nodes, or repeatedly panicked or timed out. Requests to them get 503.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastquarantinedobjects
      - alert: HoldfastDamagedObjects
        expr: holdfast_damaged_objects > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} objects in the replicas on {{ $labels.instance }} are damaged.'
          description: A committed write could not be applied. Requests to these objects get 503 until an operator repairs them.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastdamagedobjects
      - alert: HoldfastIdempotencyKeysFull
        expr: sum by (namespace, job) (increase(holdfast_idempotent_requests_total{outcome="no_room"}[15m])) > 0
        labels:
          severity: warning
        annotations:
          summary: A client of {{ $labels.job }} has too many idempotency keys.
          description: In the last 15 minutes, {{ $value | humanize }} requests were rejected because their client had no room for a key.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastidempotencykeysfull
      - alert: HoldfastAlarmsLate
        expr: histogram_quantile(0.99, sum by (namespace, job, le) (rate(holdfast_alarm_delay_seconds_bucket[10m]))) > 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Alarms of {{ $labels.job }} run {{ $value | humanizeDuration }} late.
          description: The 99th percentile of alarm delay has exceeded one minute for 10 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastalarmslate
      - alert: HoldfastAlarmsDropped
        expr: sum by (namespace, job) (increase(holdfast_alarm_runs_total{outcome="dropped"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: Alarms of {{ $labels.job }} were dropped.
          description: In the last hour, {{ $value | humanize }} alarms failed their final attempt and will not be retried.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastalarmsdropped
      - alert: HoldfastSocketsAwaitingOwner
        expr: sum by (namespace, job) (holdfast_sockets_awaiting_owner) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} WebSockets of {{ $labels.job }} are waiting for a shard owner.'
          description: A normal failover ends the wait within about two seconds. After 30 s the sockets are closed with code 1013.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastsocketsawaitingowner
      - alert: HoldfastSocketOwnerTimeouts
        expr: sum by (namespace, job) (increase(holdfast_socket_owner_timeouts_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: WebSockets of {{ $labels.job }} were closed because no owner was found.
          description: In the last 10 minutes, {{ $value | humanize }} WebSockets were closed after their object had no owner for 30 s.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastsocketownertimeouts

  - name: holdfast.limits
    rules:
      - alert: HoldfastNearLimit
        expr: sum by (namespace, job, limit) (increase(holdfast_near_limit_total[30m])) > 0
        labels:
          severity: warning
        annotations:
          summary: An application on {{ $labels.job }} is close to the limit {{ $labels.limit }}.
          description: In the last 30 minutes, {{ $value | humanize }} operations needed more than 80% of the limit. They fail once they exceed it.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastnearlimit
      - alert: HoldfastStorageQuotaReached
        expr: sum by (namespace, job, class) (increase(holdfast_storage_quota_rejections_total[30m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Objects of class {{ $labels.class }} on {{ $labels.job }} are full.
          description: In the last 30 minutes, {{ $value | humanize }} writes were rejected at the storage quota of their object.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfaststoragequotareached
      - alert: HoldfastConnectionsHigh
        expr: holdfast_connections / holdfast_connections_limit > 0.7
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections.
          description: At 80% the node limits each client address, and at 100% it rejects all new clients. If a node stops, the others get its connections.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastconnectionshigh
      - alert: HoldfastMemoryBudgetHigh
        expr: |
          sum without (kind) (holdfast_memory_budget_used_bytes) / holdfast_memory_budget_limit_bytes > 0.7
          or
          sum without (kind) (holdfast_memory_budget_used_bytes{kind="heaps"}) / holdfast_memory_budget_limit_bytes > 0.4
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} is running out of memory budget.
          description: At 80% of the budget the node slows clients down, and then drops them. When JavaScript heaps use half of it, objects restart.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastmemorybudgethigh
      - alert: HoldfastClientsLimited
        expr: |
          sum by (namespace, job) (rate(holdfast_request_errors_total{reason=~"rate_limited|too_many_client_sockets|too_many_requests"}[5m]))
            / job:holdfast_requests:rate5m
            > 0.05
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} rejects {{ $value | humanizePercentage }} of requests at the limits of a client.'
          description: Either a few clients send too much, or many users share one address or identity.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastclientslimited
      - alert: HoldfastAlarmSlotsFull
        expr: holdfast_alarms_running >= 256
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Node {{ $labels.instance }} runs as many alarms as it can.
          description: The alarms of all its other objects have been waiting for a free slot for 5 minutes.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastalarmslotsfull
      - alert: HoldfastDurableCallsLate
        expr: holdfast_durable_call_age_seconds > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A durable call on {{ $labels.instance }} has been waiting for {{ $value | humanizeDuration }}.
          description: Its receiver keeps failing or cannot keep up. Later calls between the same two objects wait for it.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastdurablecallslate
      - alert: HoldfastDeadLetters
        expr: holdfast_dead_letter_age_seconds > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A durable call on {{ $labels.instance }} failed {{ $value | humanizeDuration }} ago.
          description: No failure method has handled it. It is kept until an operator retries or discards it.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastdeadletters
      - alert: HoldfastSubscriptionsWaiting
        expr: min_over_time(holdfast_channel_subscriptions_waiting[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: At least {{ $value }} subscriptions on {{ $labels.instance }} keep waiting for their channels.
          description: Their clients are connected, but get no publications or states from these channels.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastsubscriptionswaiting
      - alert: HoldfastMetadataFilling
        expr: max by (namespace, job, limit) (holdfast_metadata_used_ratio) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The cluster metadata of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its limit on {{ $labels.limit }}.
          description: At the limit, revocations or the deployments of new projects fail.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastmetadatafilling

  - name: holdfast.storage
    rules:
      - alert: HoldfastSlowCommits
        expr: instance:holdfast_commit_duration_seconds:p99_rate5m > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Commits on {{ $labels.instance }} take {{ $value | humanizeDuration }}.
          description: The 99th percentile of quorum commit latency has exceeded 500 ms for 10 minutes. Responses are held until their writes commit.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastslowcommits
      - alert: HoldfastSlowDisk
        expr: instance:holdfast_log_sync_duration_seconds:p99_rate5m > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Raft log syncs on {{ $labels.instance }} take {{ $value | humanizeDuration }}.
          description: The 99th percentile of sync latency has exceeded 100 ms for 10 minutes. At 500 ms the shards of the node fail over.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastslowdisk
      - alert: HoldfastLogStalled
        expr: holdfast_log_stalled == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is unresponsive.
          description: A Raft log write has been blocked for a minute. The node has stopped taking part in Raft so that its shards fail over.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastlogstalled
      - alert: HoldfastDiskFilling
        expr: |
          predict_linear(holdfast_data_disk_free_bytes[6h], 24 * 3600) < holdfast_data_disk_reserve_bytes
          and
          holdfast_data_disk_free_bytes / holdfast_data_disk_size_bytes < 0.5
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day.
          description: At the rate of the last 6 hours, the node will start rejecting writes within 24 hours.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastdiskfilling
      - alert: HoldfastDiskLow
        expr: |
          (holdfast_data_disk_free_bytes - holdfast_data_disk_reserve_bytes) / holdfast_data_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full.
          description: '{{ $value | humanizePercentage }} of the disk remains before the node rejects writes.'
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastdisklow
      - alert: HoldfastStorageFull
        expr: holdfast_storage_full == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Node {{ $labels.instance }} rejects writes because its disk is full.
          description: Requests that write to objects in its shards get 507. Reads still work.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfaststoragefull

  - name: holdfast.backups
    rules:
      - alert: HoldfastBackupBehind
        expr: |
          time() - max by (namespace, job) (holdfast_backup_restorable_until_timestamp_seconds)
          > (max by (namespace, job) (holdfast_backup_max_age_seconds) > 0)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A restore would lack recent writes.
          description: The backup is too old or cannot be restored. Run 'holdfast status' for the reason. Clients are not affected.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastbackupbehind
      - alert: HoldfastBackupGap
        expr: |
          holdfast_backup_gaps_total > 0
          unless
          holdfast_backup_gaps_total == holdfast_backup_gaps_total offset 1h
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Continuous backup on {{ $labels.instance }} recorded a gap.
          description: Some recent times cannot be restored. A full backup is taken to end the gap.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastbackupgap
      - alert: HoldfastBackupFails
        expr: increase(holdfast_backup_failures_total{operation=~"full|prune"}[15m]) > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Scheduled backups on {{ $labels.instance }} are failing.
          description: The operation {{ $labels.operation }} has failed repeatedly.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastbackupfails
      - alert: HoldfastBackupOverdue
        expr: |
          time() - (holdfast_backup_last_success_timestamp_seconds > 0) > 2 * holdfast_backup_interval_seconds
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: No scheduled backup has finished for two intervals.
          description: The newest scheduled backup is {{ $value | humanizeDuration }} old.
          runbook_url: https://github.com/holdfast-dev/holdfast/blob/main/docs/operations/runbook.md#holdfastbackupoverdue

# Alert rules for Prometheus. The chart installs them with monitoring.rules.enabled; without the Prometheus
# Operator, list this file under rule_files. See docs/runbooks.md for the meaning of each alert and how to respond.
groups:
  - name: barnabas
    rules:
      - alert: BarnabasNoActiveController
        expr: sum by (namespace) (barnabas_controller_active_count) < 1 or absent(barnabas_controller_active_count)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No controller is active. Topics, partition leaders and ISRs cannot change."
          runbook: docs/runbooks.md#barnabasnoactivecontroller
      - alert: BarnabasControllerDown
        expr: max by (namespace) (barnabas_controller_quorum_silent_voters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controller quorum voter(s) are not responding."
          runbook: docs/runbooks.md#barnabascontrollerdown
      - alert: BarnabasControllersUnsteady
        expr: max by (namespace) (changes(barnabas_controller_quorum_epoch[30m])) > 3
        labels: { severity: warning }
        annotations:
          summary: "The controller quorum held {{ $value }} elections in 30 minutes. Topics and partition leaders cannot change during an election."
          runbook: docs/runbooks.md#barnabascontrollersunsteady
      - alert: BarnabasPartitionsOffline
        expr: max by (namespace) (barnabas_controller_offline_partitions_count) > 0 or sum by (namespace) (barnabas_offline_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partition(s) are offline and cannot accept writes: they have no leader, or the leader's disk has failed or is full."
          runbook: docs/runbooks.md#barnabaspartitionsoffline
      - alert: BarnabasPartitionsUnderMinIsr
        expr: sum by (namespace) (barnabas_under_min_isr_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partition(s) have fewer in-sync replicas than min.insync.replicas and reject writes with acks=all."
          runbook: docs/runbooks.md#barnabaspartitionsunderminisr
      - alert: BarnabasPartitionsUnderReplicated
        expr: sum by (namespace) (barnabas_under_replicated_partitions) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partition(s) are under-replicated."
          runbook: docs/runbooks.md#barnabaspartitionsunderreplicated
      - alert: BarnabasInternalTopicsUnderReplicated
        expr: max by (namespace) (barnabas_controller_under_replicated_internal_topics) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} internal topic(s) have fewer replicas than configured, although more brokers are available."
          runbook: docs/runbooks.md#barnabasinternaltopicsunderreplicated
      - alert: BarnabasAuditLogFailing
        expr: barnabas_audit_failing > 0 or increase(barnabas_audit_dropped_records_total[10m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write the audit log, or has dropped audit records."
          runbook: docs/runbooks.md#barnabasauditlogfailing
      - alert: BarnabasHealingStuck
        expr: max by (namespace) (barnabas_controller_healing_problems) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Self-healing has {{ $value }} problem(s) that need an operator."
          runbook: docs/runbooks.md#barnabashealingstuck
      - alert: BarnabasInSyncSetsUnsteady
        expr: sum by (namespace) (increase(barnabas_isr_shrinks_total[30m])) > 20 and sum by (namespace) (increase(barnabas_isr_expands_total[30m])) > 20
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Replicas are repeatedly leaving and rejoining the ISR."
          runbook: docs/runbooks.md#barnabasinsyncsetsunsteady
      - alert: BarnabasReplicasOffline
        expr: barnabas_offline_replicas > 0 or barnabas_log_offline_directories > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Replicas or a log directory on {{ $labels.instance }} are offline because of disk errors."
          runbook: docs/runbooks.md#barnabasreplicasoffline
      - alert: BarnabasBrokerFenced
        expr: max by (namespace) (barnabas_controller_fenced_broker_count) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} registered broker(s) are fenced and are not serving requests."
          runbook: docs/runbooks.md#barnabasbrokerfenced
      - alert: BarnabasUncleanElection
        expr: sum by (namespace) (increase(barnabas_controller_unclean_leader_elections_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "An unclean leader election occurred. The new leader may be missing acknowledged records."
          runbook: docs/runbooks.md#barnabasuncleanelection
      - alert: BarnabasDiskFilling
        expr: barnabas_disk_free_bytes / (barnabas_disk_free_bytes + barnabas_disk_used_bytes) < 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.role }} disk on {{ $labels.instance }} is filling up: {{ $value | humanizePercentage }} is free."
          runbook: docs/runbooks.md#barnabasdiskfilling
      # Brokers reject writes when up to 5 % are still free, so the threshold must be higher.
      - alert: BarnabasDiskFull
        expr: barnabas_disk_free_bytes / (barnabas_disk_free_bytes + barnabas_disk_used_bytes) < 0.07
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.role }} disk on {{ $labels.instance }} is almost full: {{ $value | humanizePercentage }} is free."
          runbook: docs/runbooks.md#barnabasdiskfull
      - alert: BarnabasDataSetAside
        expr: barnabas_copies_to_review > 0 or barnabas_log_set_aside_copies > 0 or barnabas_data_set_aside_total{kind="tiered-objects"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has set aside data that may be the last copy."
          runbook: docs/runbooks.md#barnabasdatasetaside
      - alert: BarnabasStrayLogs
        expr: barnabas_log_stray_copies > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} stray log(s) that may be the last copy. The controllers may have lost metadata."
          runbook: docs/runbooks.md#barnabasstraylogs
      - alert: BarnabasScrubProblems
        expr: barnabas_scrub_problems > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A scrub on {{ $labels.instance }} has found a log that it cannot read or repair."
          runbook: docs/runbooks.md#barnabasscrubproblems
      - alert: BarnabasClockWrong
        expr: barnabas_clock_suspect > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} has jumped or differs from the cluster's."
          runbook: docs/runbooks.md#barnabasclockwrong
      - alert: BarnabasDiskHung
        expr: barnabas_disk_hung > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.directory }} on {{ $labels.instance }} does not respond."
          runbook: docs/runbooks.md#barnabasdiskhung
      - alert: BarnabasDiskSlow
        expr: histogram_quantile(0.99, sum by (namespace, instance, le) (rate(barnabas_log_write_seconds_bucket{synced="true"}[10m]))) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile disk write latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/runbooks.md#barnabasdiskslow
      - alert: BarnabasCleanupStalled
        expr: sum by (namespace, task) (barnabas_log_cleanup_stalled_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Log {{ $labels.task }} has stalled for {{ $value }} replica(s), so their disk space is not being reclaimed."
          runbook: docs/runbooks.md#barnabascleanupstalled
      - alert: BarnabasRemoteStoreFailing
        expr: sum by (namespace, call) (rate(barnabas_remote_errors_total[10m])) / sum by (namespace, call) (rate(barnabas_remote_requests_total[10m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of {{ $labels.call }} requests to tiered storage are failing."
          runbook: docs/runbooks.md#barnabasremotestorefailing
      - alert: BarnabasProduceFailing
        expr: sum by (namespace, error) (rate(barnabas_failed_produce_requests_total[5m])) / on (namespace) group_left () sum by (namespace) (rate(barnabas_produce_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of produce requests are failing with {{ $labels.error }}."
          runbook: docs/runbooks.md#barnabasproducefailing
      - alert: BarnabasLoginsFailing
        expr: sum by (namespace, listener) (rate(barnabas_authentications_total{outcome="failed"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} authentication attempts per second are failing on {{ $labels.listener }}."
          runbook: docs/runbooks.md#barnabasloginsfailing
      - alert: BarnabasConnectionsRefused
        expr: sum by (namespace, listener) (rate(barnabas_connections_refused_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Connections to {{ $labels.listener }} are being rejected because a client address has reached max.connections.per.ip."
          runbook: docs/runbooks.md#barnabasconnectionsrefused
      - alert: BarnabasHotPartition
        expr: max by (namespace, topic) (deriv(barnabas_log_end_offset[10m])) > 1000 and max by (namespace, topic) (deriv(barnabas_log_end_offset[10m])) > 5 * avg by (namespace, topic) (deriv(barnabas_log_end_offset[10m]))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "One partition of topic {{ $labels.topic }} receives more than five times as many records as the topic's average partition."
          runbook: docs/runbooks.md#barnabashotpartition
      - alert: BarnabasGroupBehind
        expr: max by (namespace, group, topic) (barnabas_group_lag_seconds) > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Consumer group {{ $labels.group }} has a lag of {{ $value | humanizeDuration }} on topic {{ $labels.topic }}."
          runbook: docs/runbooks.md#barnabasgroupbehind
      - alert: BarnabasGroupStuck
        expr: max by (namespace, group, topic) (deriv(barnabas_group_lag_seconds[10m])) > 0.95 and max by (namespace, group, topic) (barnabas_group_lag_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Consumer group {{ $labels.group }} has stopped committing offsets for a partition of topic {{ $labels.topic }}."
          runbook: docs/runbooks.md#barnabasgroupstuck
      - alert: BarnabasConnectorFailed
        expr: sum by (namespace, connector) (max_over_time(barnabas_connect_tasks{state="FAILED"}[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} task(s) of connector {{ $labels.connector }} have failed."
          runbook: docs/runbooks.md#barnabasconnectorfailed
      - alert: BarnabasPushStopped
        expr: min by (namespace, subscription) (max_over_time(barnabas_push_circuit_open[1m]) + max_over_time(barnabas_push_failed[1m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No gateway can deliver the records of push subscription {{ $labels.subscription }}."
          runbook: docs/runbooks.md#barnabaspushstopped
      - alert: BarnabasProcessBusy
        expr: rate(barnabas_event_loop_busy_seconds_total[5m]) > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} is busy {{ $value | humanizePercentage }} of the time."
          runbook: docs/runbooks.md#barnabasprocessbusy
      - alert: BarnabasMemoryPressure
        expr: avg_over_time(barnabas_memory_pinned_bytes[2m]) / barnabas_memory_budget_bytes > 0.6 or sum without (use) (barnabas_memory_used_bytes{use=~"connections|deduplication"}) / barnabas_memory_budget_bytes > 0.35
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The memory budget of {{ $labels.instance }} is close to the level at which clients wait or are rejected."
          runbook: docs/runbooks.md#barnabasmemorypressure
      - alert: BarnabasOpenFiles
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) barnabas_event_loop_busy_seconds_total
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of its file descriptor limit."
          runbook: docs/runbooks.md#barnabasopenfiles
      - alert: BarnabasRestarts
        expr: changes(process_start_time_seconds[30m]) > 2 and on (job, instance) barnabas_event_loop_busy_seconds_total
        labels: { severity: warning }
        annotations:
          summary: "The process on {{ $labels.instance }} restarted {{ $value }} times in 30 minutes."
          runbook: docs/runbooks.md#barnabasrestarts
      - alert: BarnabasCertificateExpires
        expr: min by (namespace, instance, listener) (barnabas_tls_certificate_days_left) < 14
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanize }} days."
          runbook: docs/runbooks.md#barnabascertificateexpires

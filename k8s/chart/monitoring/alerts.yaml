# Alert rules for Prometheus. The chart installs them with monitoring.rules.enabled; without the Prometheus
# Operator, name this file under rule_files. What each alert means and what to do: docs/runbooks.md.
groups:
  - name: barnabas
    rules:
      - alert: BarnabasNoActiveController
        expr: sum by (namespace) (barnabas_controller_active_count) < 1 or absent(barnabas_controller_active_count)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No controller is active. Topics, leaders and in-sync sets cannot change.
          runbook: docs/runbooks.md#barnabasnoactivecontroller
      - alert: BarnabasControllerDown
        expr: max by (namespace) (barnabas_controller_quorum_silent_voters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controllers that vote are not heard from."
          runbook: docs/runbooks.md#barnabascontrollerdown
      - alert: BarnabasControllersUnsteady
        expr: max by (namespace) (changes(barnabas_controller_quorum_epoch[30m])) > 3
        labels: { severity: warning }
        annotations:
          summary: The controllers have held {{ $value }} elections in half an hour. Topics and leaders cannot change meanwhile.
          runbook: docs/runbooks.md#barnabascontrollersunsteady
      - alert: BarnabasPartitionsOffline
        expr: max by (namespace) (barnabas_controller_offline_partitions_count) > 0 or sum by (namespace) (barnabas_offline_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader, or one whose disk has failed or is full. Nobody can write to them."
          runbook: docs/runbooks.md#barnabaspartitionsoffline
      - alert: BarnabasPartitionsUnderMinIsr
        expr: sum by (namespace) (barnabas_under_min_isr_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all, since too few replicas are in sync."
          runbook: docs/runbooks.md#barnabaspartitionsunderminisr
      - alert: BarnabasPartitionsUnderReplicated
        expr: sum by (namespace) (barnabas_under_replicated_partitions) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions have replicas that are not in sync."
          runbook: docs/runbooks.md#barnabaspartitionsunderreplicated
      - alert: BarnabasInSyncSetsUnsteady
        expr: sum by (namespace) (increase(barnabas_isr_shrinks_total[30m])) > 20 and sum by (namespace) (increase(barnabas_isr_expands_total[30m])) > 20
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Replicas fall out of their in-sync sets again and again.
          runbook: docs/runbooks.md#barnabasinsyncsetsunsteady
      - alert: BarnabasReplicasOffline
        expr: barnabas_offline_replicas > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} logs on {{ $labels.instance }} have failed."
          runbook: docs/runbooks.md#barnabasreplicasoffline
      - alert: BarnabasBrokerFenced
        expr: max by (namespace) (barnabas_controller_fenced_broker_count) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} registered brokers do not serve."
          runbook: docs/runbooks.md#barnabasbrokerfenced
      - alert: BarnabasUncleanElection
        expr: sum by (namespace) (increase(barnabas_controller_unclean_leader_elections_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: A partition has a leader that may lack acknowledged records.
          runbook: docs/runbooks.md#barnabasuncleanelection
      - alert: BarnabasDiskFilling
        expr: barnabas_disk_free_bytes / (barnabas_disk_free_bytes + barnabas_disk_used_bytes) < 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.role }}'s disk on {{ $labels.instance }} is free."
          runbook: docs/runbooks.md#barnabasdiskfilling
      - alert: BarnabasDiskFull
        expr: barnabas_disk_free_bytes / (barnabas_disk_free_bytes + barnabas_disk_used_bytes) < 0.05
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the {{ $labels.role }}'s disk on {{ $labels.instance }} is free."
          runbook: docs/runbooks.md#barnabasdiskfull
      - alert: BarnabasDiskSlow
        expr: histogram_quantile(0.99, sum by (namespace, instance, le) (rate(barnabas_log_write_seconds_bucket{synced="true"}[10m]))) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "One write in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}."
          runbook: docs/runbooks.md#barnabasdiskslow
      - alert: BarnabasCleanupStalled
        expr: sum by (namespace, task) (barnabas_log_cleanup_stalled_partitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Log {{ $labels.task }} makes no progress for {{ $value }} replicas, so their disk space is not freed."
          runbook: docs/runbooks.md#barnabascleanupstalled
      - alert: BarnabasRemoteStoreFailing
        expr: sum by (namespace, call) (rate(barnabas_remote_errors_total[10m])) / sum by (namespace, call) (rate(barnabas_remote_requests_total[10m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.call }} objects of the remote store fail."
          runbook: docs/runbooks.md#barnabasremotestorefailing
      - alert: BarnabasProduceFailing
        expr: sum by (namespace, error) (rate(barnabas_failed_produce_requests_total[5m])) / on (namespace) group_left () sum by (namespace) (rate(barnabas_produce_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the writes fail with {{ $labels.error }}."
          runbook: docs/runbooks.md#barnabasproducefailing
      - alert: BarnabasLoginsFailing
        expr: sum by (namespace, listener) (rate(barnabas_authentications_total{outcome="failed"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} logins a second fail at {{ $labels.listener }}."
          runbook: docs/runbooks.md#barnabasloginsfailing
      - alert: BarnabasConnectionsRefused
        expr: sum by (namespace, listener) (rate(barnabas_connections_refused_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An address has more connections to {{ $labels.listener }} than max.connections.per.ip.
          runbook: docs/runbooks.md#barnabasconnectionsrefused
      - alert: BarnabasHotPartition
        expr: max by (namespace, topic) (deriv(barnabas_log_end_offset[10m])) > 1000 and max by (namespace, topic) (deriv(barnabas_log_end_offset[10m])) > 5 * avg by (namespace, topic) (deriv(barnabas_log_end_offset[10m]))
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "One partition of {{ $labels.topic }} gets most of its records."
          runbook: docs/runbooks.md#barnabashotpartition
      - alert: BarnabasGroupBehind
        expr: max by (namespace, group, topic) (barnabas_group_lag_seconds) > 600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}."
          runbook: docs/runbooks.md#barnabasgroupbehind
      - alert: BarnabasGroupStuck
        expr: max by (namespace, group, topic) (deriv(barnabas_group_lag_seconds[10m])) > 0.95 and max by (namespace, group, topic) (barnabas_group_lag_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} commits nothing in a partition of {{ $labels.topic }}."
          runbook: docs/runbooks.md#barnabasgroupstuck
      - alert: BarnabasConnectorFailed
        expr: sum by (namespace, connector) (max_over_time(barnabas_connect_tasks{state="FAILED"}[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} tasks of the connector {{ $labels.connector }} have failed."
          runbook: docs/runbooks.md#barnabasconnectorfailed
      - alert: BarnabasProcessBusy
        expr: rate(barnabas_event_loop_busy_seconds_total[5m]) > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The process at {{ $labels.instance }} has work for {{ $value | humanizePercentage }} of the time."
          runbook: docs/runbooks.md#barnabasprocessbusy
      - alert: BarnabasOpenFiles
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) barnabas_event_loop_busy_seconds_total
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the files that it may open."
          runbook: docs/runbooks.md#barnabasopenfiles
      - alert: BarnabasRestarts
        expr: changes(process_start_time_seconds[30m]) > 2 and on (job, instance) barnabas_event_loop_busy_seconds_total
        labels: { severity: warning }
        annotations:
          summary: "The process at {{ $labels.instance }} has started {{ $value }} times in half an hour."
          runbook: docs/runbooks.md#barnabasrestarts
      - alert: BarnabasCertificateExpires
        expr: min by (namespace, instance, listener) (barnabas_tls_certificate_days_left) < 14
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} ends in {{ $value | humanize }} days."
          runbook: docs/runbooks.md#barnabascertificateexpires

# Each alert on series that make it fire, and none on those of a healthy cluster. Run by node scripts/k8s.mjs -- --check where
# promtool is installed.
rule_files: [../../../k8s/chart/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'barnabas_log_set_aside_copies{instance="b0"}', values: '1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasDataSetAside",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasDataSetAside"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_scrub_problems{instance="b0"}', values: '1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasScrubProblems",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasScrubProblems"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_disk_hung{instance="b0",directory="/disk1"}', values: '1x10' }
      - { series: 'barnabas_disk_hung{instance="b0",directory="/disk2"}', values: '0x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasDiskHung",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasDiskHung"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_under_replicated_internal_topics{namespace="n"}', values: '1x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasInternalTopicsUnderReplicated",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasInternalTopicsUnderReplicated"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_healing_problems{namespace="n"}', values: '1x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasHealingStuck",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasHealingStuck"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_log_stray_copies{namespace="n"}', values: '1x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasStrayLogs",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasStrayLogs"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_clock_suspect{instance="b0"}', values: '1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasClockWrong",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasClockWrong"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_active_count{namespace="n",pod="c0"}', values: '0x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasNoActiveController",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasNoActiveController"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_quorum_silent_voters{namespace="n"}', values: '1x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasControllerDown",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BarnabasControllerDown"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_offline_partitions_count{namespace="n"}', values: '3x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasPartitionsOffline",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasPartitionsOffline"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_offline_partitions_count{namespace="n"}', values: '0x10' }
      - { series: 'barnabas_offline_partitions{namespace="n"}', values: '3x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasPartitionsOffline",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasPartitionsOffline"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_under_min_isr_partitions{namespace="n"}', values: '3x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasPartitionsUnderMinIsr",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasPartitionsUnderMinIsr"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_under_replicated_partitions{namespace="n"}', values: '3x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasPartitionsUnderReplicated",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasPartitionsUnderReplicated"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_isr_shrinks_total{namespace="n"}', values: '0+2x90' }
      - { series: 'barnabas_isr_expands_total{namespace="n"}', values: '0+2x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasInSyncSetsUnsteady",alertstate="firing"})
        eval_time: 80m
        exp_samples: [{ labels: '{alertname="BarnabasInSyncSetsUnsteady"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_offline_replicas{instance="b0"}', values: '1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasReplicasOffline",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasReplicasOffline"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_fenced_broker_count{namespace="n"}', values: '1x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasBrokerFenced",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BarnabasBrokerFenced"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_unclean_leader_elections_total{namespace="n"}', values: '0 0 1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasUncleanElection",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasUncleanElection"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_disk_free_bytes{instance="b0",role="broker"}', values: '10x20' }
      - { series: 'barnabas_disk_used_bytes{instance="b0",role="broker"}', values: '90x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasDiskFilling",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BarnabasDiskFilling"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_disk_free_bytes{instance="b0",role="broker"}', values: '5x20' }
      - { series: 'barnabas_disk_used_bytes{instance="b0",role="broker"}', values: '95x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasDiskFull",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasDiskFull"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_log_write_seconds_bucket{instance="b0",synced="true",le="0.5"}', values: '0x60' }
      - { series: 'barnabas_log_write_seconds_bucket{instance="b0",synced="true",le="1"}', values: '0+60x60' }
      - { series: 'barnabas_log_write_seconds_bucket{instance="b0",synced="true",le="+Inf"}', values: '0+60x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasDiskSlow",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="BarnabasDiskSlow"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_failed_produce_requests_total{namespace="n",topic="t",error="NOT_ENOUGH_REPLICAS"}', values: '0+5x30' }
      - { series: 'barnabas_produce_requests_total{namespace="n",topic="t"}', values: '0+100x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasProduceFailing",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasProduceFailing"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="0"}', values: '0+600000x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="1"}', values: '0+60x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="2"}', values: '0+60x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="3"}', values: '0+60x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="4"}', values: '0+60x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="5"}', values: '0+60x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="6"}', values: '0+60x60' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="7"}', values: '0+60x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasHotPartition",alertstate="firing"})
        eval_time: 55m
        exp_samples: [{ labels: '{alertname="BarnabasHotPartition"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_group_lag_seconds{namespace="n",group="g",topic="t"}', values: '700x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasGroupBehind",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BarnabasGroupBehind"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_group_lag_seconds{namespace="n",group="g",topic="t"}', values: '0+60x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasGroupStuck",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="BarnabasGroupStuck"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_event_loop_busy_seconds_total{instance="b0"}', values: '0+59x40' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasProcessBusy",alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="BarnabasProcessBusy"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'process_open_fds{job="j",instance="b0"}', values: '90x20' }
      - { series: 'process_max_fds{job="j",instance="b0"}', values: '100x20' }
      - { series: 'barnabas_event_loop_busy_seconds_total{job="j",instance="b0"}', values: '0x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasOpenFiles",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BarnabasOpenFiles"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'process_start_time_seconds{job="j",instance="b0"}', values: '0+60x20' }
      - { series: 'barnabas_event_loop_busy_seconds_total{job="j",instance="b0"}', values: '0x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasRestarts",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BarnabasRestarts"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_tls_certificate_days_left{instance="b0",listener="CLIENT"}', values: '3x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasCertificateExpires",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="BarnabasCertificateExpires"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_quorum_epoch{namespace="n",pod="c0"}', values: '1+1x10' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasControllersUnsteady",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BarnabasControllersUnsteady"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_log_cleanup_stalled_partitions{namespace="n",task="compaction"}', values: '0x5 2x20' }
      - { series: 'barnabas_log_cleanup_stalled_partitions{namespace="n",task="retention"}', values: '0x25' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasCleanupStalled",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasCleanupStalled"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_remote_errors_total{namespace="n",call="copy"}', values: '0+1x40' }
      - { series: 'barnabas_remote_requests_total{namespace="n",call="copy"}', values: '0+2x40' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasRemoteStoreFailing",alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{alertname="BarnabasRemoteStoreFailing"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_authentications_total{namespace="n",listener="CLIENT",outcome="failed"}', values: '0+12x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasLoginsFailing",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="BarnabasLoginsFailing"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_connections_refused_total{namespace="n",listener="CLIENT"}', values: '0+1x20' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasConnectionsRefused",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{alertname="BarnabasConnectionsRefused"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_connect_tasks{namespace="n",connector="c",state="FAILED"}', values: '1 1 0 1 1 1 0 1 1 1 1' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasConnectorFailed",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BarnabasConnectorFailed"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_memory_budget_bytes{instance="b0"}', values: '100x90' }
      - { series: 'barnabas_memory_pinned_bytes{instance="b0"}', values: '65x90' }
      - { series: 'barnabas_memory_used_bytes{instance="b0",use="responses"}', values: '65x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasMemoryPressure",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BarnabasMemoryPressure"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_memory_budget_bytes{instance="b0"}', values: '100x90' }
      - { series: 'barnabas_memory_pinned_bytes{instance="b0"}', values: '37x90' }
      - { series: 'barnabas_memory_used_bytes{instance="b0",use="deduplication"}', values: '37x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasMemoryPressure",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="BarnabasMemoryPressure"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_controller_active_count{namespace="n",pod="c0"}', values: '1x90' }
      - { series: 'barnabas_controller_active_count{namespace="n",pod="c1"}', values: '0x90' }
      - { series: 'barnabas_controller_quorum_silent_voters{namespace="n"}', values: '0x90' }
      - { series: 'barnabas_controller_offline_partitions_count{namespace="n"}', values: '0x90' }
      - { series: 'barnabas_under_min_isr_partitions{namespace="n"}', values: '0x90' }
      - { series: 'barnabas_under_replicated_partitions{namespace="n"}', values: '0x90' }
      - { series: 'barnabas_disk_free_bytes{instance="b0",role="broker"}', values: '50x90' }
      - { series: 'barnabas_disk_used_bytes{instance="b0",role="broker"}', values: '50x90' }
      - { series: 'barnabas_group_lag_seconds{namespace="n",group="g",topic="t"}', values: '2x90' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="0"}', values: '0+60000x90' }
      - { series: 'barnabas_log_end_offset{namespace="n",topic="t",partition="1"}', values: '0+60000x90' }
      - { series: 'barnabas_event_loop_busy_seconds_total{job="j",instance="b0"}', values: '0+20x90' }
      - { series: 'process_start_time_seconds{job="j",instance="b0"}', values: '5x90' }
      - { series: 'process_open_fds{job="j",instance="b0"}', values: '9x90' }
      - { series: 'process_max_fds{job="j",instance="b0"}', values: '100x90' }
      - { series: 'barnabas_controller_quorum_epoch{namespace="n"}', values: '7x40 8x50' }
      - { series: 'barnabas_remote_errors_total{namespace="n",call="copy"}', values: '0x40 1x50' }
      - { series: 'barnabas_remote_requests_total{namespace="n",call="copy"}', values: '0+5x90' }
      - { series: 'barnabas_authentications_total{namespace="n",listener="CLIENT",outcome="failed"}', values: '0+2x90' }
      - { series: 'barnabas_connections_refused_total{namespace="n",listener="CLIENT"}', values: '3x90' }
      - { series: 'barnabas_connect_tasks{namespace="n",connector="c",state="RUNNING"}', values: '2x90' }
      - { series: 'barnabas_memory_budget_bytes{instance="b0"}', values: '100x90' }
      - { series: 'barnabas_memory_pinned_bytes{instance="b0"}', values: '20x90' }
      - { series: 'barnabas_memory_used_bytes{instance="b0",use="cache"}', values: '55x90' }
    promql_expr_test:
      - { expr: 'ALERTS', eval_time: 80m, exp_samples: [] }
  - interval: 1m
    input_series:
      - { series: 'barnabas_audit_failing{namespace="n"}', values: '1x30' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="BarnabasAuditLogFailing",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="BarnabasAuditLogFailing"}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'barnabas_push_circuit_open{namespace="n",subscription="down",pod="g0"}', values: '1x30' }
      - { series: 'barnabas_push_failed{namespace="n",subscription="down",pod="g0"}', values: '0x30' }
      - { series: 'barnabas_push_circuit_open{namespace="n",subscription="down",pod="g1"}', values: '0x30' }
      - { series: 'barnabas_push_failed{namespace="n",subscription="down",pod="g1"}', values: '1x30' }
      - { series: 'barnabas_push_circuit_open{namespace="n",subscription="partly",pod="g0"}', values: '1x30' }
      - { series: 'barnabas_push_failed{namespace="n",subscription="partly",pod="g0"}', values: '0x30' }
      - { series: 'barnabas_push_circuit_open{namespace="n",subscription="partly",pod="g1"}', values: '0x30' }
      - { series: 'barnabas_push_failed{namespace="n",subscription="partly",pod="g1"}', values: '0x30' }
      - { series: 'barnabas_push_circuit_open{namespace="n",subscription="brief",pod="g0"}', values: '0x17 1x1 0x10' }
      - { series: 'barnabas_push_failed{namespace="n",subscription="brief",pod="g0"}', values: '0x30' }
    promql_expr_test:
      - expr: count by (subscription) (ALERTS{alertname="BarnabasPushStopped",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{subscription="down"}', value: 1 }]

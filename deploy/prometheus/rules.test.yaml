# promtool test rules rules.test.yaml
rule_files: [rules.yaml]
evaluation_interval: 1m

tests:
  - name: everything goes wrong on a, and b is down too
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'up{job="kv", instance="b"}', values: '0+0x60' }
      - { series: 'kv_ready{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'kv_members{job="kv", instance="a", state="down"}', values: '1+0x60' }
      - { series: 'kv_reads_total{job="kv", instance="a", outcome="found"}', values: '0+6000x60' }
      - { series: 'kv_reads_total{job="kv", instance="a", outcome="timed-out"}', values: '0+120x60' }
      - { series: 'kv_writes_total{job="kv", instance="a", outcome="applied"}', values: '0+6000x60' }
      - { series: 'kv_writes_total{job="kv", instance="a", outcome="unknown"}', values: '0+120x60' }
      - { series: 'kv_siblings_refused_total{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'kv_changes_total{job="kv", instance="a", outcome="applied"}', values: '0+6000x60' }
      - { series: 'kv_changes_total{job="kv", instance="a", outcome="unavailable"}', values: '0+120x60' }
      - { series: 'kv_busy_refusals_total{job="kv", instance="a"}', values: '0+1x60' }
      - { series: 'kv_request_duration_seconds_bucket{job="kv", instance="a", operation="write", outcome="applied", le="0.5"}', values: '0+5900x60' }
      - { series: 'kv_request_duration_seconds_bucket{job="kv", instance="a", operation="write", outcome="applied", le="1"}', values: '0+6000x60' }
      - { series: 'kv_request_duration_seconds_bucket{job="kv", instance="a", operation="write", outcome="applied", le="+Inf"}', values: '0+6000x60' }
      - { series: 'nodejs_eventloop_lag_p99_seconds{job="kv", instance="a"}', values: '0.3+0x60' }
      - { series: 'kv_disk_full{job="kv", instance="a"}', values: '1+0x60' }
      - { series: 'kv_disk_bytes{job="kv", instance="a", kind="free"}', values: '5+0x60' }
      - { series: 'kv_disk_bytes{job="kv", instance="a", kind="total"}', values: '100+0x60' }
      - { series: 'kv_storage_stalled_seconds_total{job="kv", instance="a"}', values: '0+12x60' }
      - { series: 'kv_damaged_reads_total{job="kv", instance="a"}', values: '0+0x30 1+0x30' }
      - { series: 'kv_scrub_age_seconds{job="kv", instance="a"}', values: '1300000+60x60' }
      - { series: 'kv_scrub_interval_seconds{job="kv", instance="a"}', values: '604800+0x60' }
      - { series: 'kv_lost_ranges{job="kv", instance="a"}', values: '2+0x60' }
      - { series: 'kv_hand_back_folders{job="kv", instance="a", state="incomplete"}', values: '1+0x60' }
      - { series: 'kv_hints_oldest_seconds{job="kv", instance="a", owner="b"}', values: '6000+60x60' }
      - { series: 'kv_repair_debt_seconds{job="kv", instance="a", member="b"}', values: '3000+60x60' }
      - { series: 'kv_erasure_overdue{job="kv", instance="a"}', values: '1+0x60' }
      - { series: 'kv_purge_debt_seconds{job="kv", instance="a", member="b", reason="x"}', values: '90000+60x60' }
      - { series: 'kv_clock_correction_seconds{job="kv", instance="a"}', values: '-2+0x60' }
      - { series: 'kv_certificate_expires_seconds{job="kv", instance="a"}', values: '600000-60x60' }
      - { series: 'kv_credential_expires_seconds{job="kv", instance="a", kind="token", name="web", id="a"}', values: '600000-60x60' }
      - { series: 'kv_credential_lifetime_seconds{job="kv", instance="a", kind="token", name="web", id="a"}', values: '31536000+0x60' }
      - { series: 'kv_access_refused_total{job="kv", instance="a", reason="untrusted"}', values: '0+120x60' }
      - { series: 'process_open_fds{job="kv", instance="a"}', values: '1000+0x60' }
      - { series: 'process_max_fds{job="kv", instance="a"}', values: '1024+0x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - { labels: '{alertname="KvNodeDown"}', value: 2 }
          - { labels: '{alertname="KvClusterDown"}', value: 1 }
          - { labels: '{alertname="KvNotReady"}', value: 1 }
          - { labels: '{alertname="KvMemberUnheard"}', value: 1 }
          - { labels: '{alertname="KvReadsFail"}', value: 1 }
          - { labels: '{alertname="KvWritesFail"}', value: 1 }
          - { labels: '{alertname="KvStrongChangesFail"}', value: 1 }
          - { labels: '{alertname="KvRequestsSlow"}', value: 1 }
          - { labels: '{alertname="KvOverloaded"}', value: 1 }
          - { labels: '{alertname="KvEventLoopLate"}', value: 1 }
          - { labels: '{alertname="KvDiskFull"}', value: 1 }
          - { labels: '{alertname="KvDiskNearlyFull"}', value: 1 }
          - { labels: '{alertname="KvDiskSlow"}', value: 1 }
          - { labels: '{alertname="KvDiskDamaged"}', value: 1 }
          - { labels: '{alertname="KvScrubOverdue"}', value: 1 }
          - { labels: '{alertname="KvRangesLost"}', value: 1 }
          - { labels: '{alertname="KvHandBackIncomplete"}', value: 1 }
          - { labels: '{alertname="KvHintsOld"}', value: 1 }
          - { labels: '{alertname="KvRepairBehind"}', value: 1 }
          - { labels: '{alertname="KvErasureOverdue"}', value: 1 }
          - { labels: '{alertname="KvDeletionsKept"}', value: 1 }
          - { labels: '{alertname="KvClockOff"}', value: 1 }
          - { labels: '{alertname="KvCertificateExpires"}', value: 1 }
          - { labels: '{alertname="KvCredentialExpires"}', value: 1 }
          - { labels: '{alertname="KvAccessRefused"}', value: 1 }
          - { labels: '{alertname="KvFewFilesLeft"}', value: 1 }

  - name: one pod is scaled away, then the others stop answering, then they are deleted, and then one returns
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x9 0+0x4 stale _x14 1+0x5' }
      - { series: 'up{job="kv", instance="b"}', values: '1+0x9 0+0x4 stale' }
      - { series: 'up{job="kv", instance="c"}', values: '1+0x2 stale' }
      - { series: 'up{job="other", instance="d"}', values: '1+0x35' }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS[1h])', eval_time: 9m, exp_samples: [] }
      # It is one alert, which fires without a gap from the 11th minute on.
      - expr: count_over_time(ALERTS{alertstate="firing", alertname="KvClusterDown"}[1h])
        eval_time: 29m
        exp_samples:
          - { labels: '{alertname="KvClusterDown", alertstate="firing", job="kv", severity="critical"}', value: 19 }
      - { expr: 'ALERTS', eval_time: 31m, exp_samples: [] }

  - name: the same two dead nodes put one cluster out of service, use up the margin of another, and do not endanger a third
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x20' }
      - { series: 'kv_can_lose_members{job="three-copies", instance="a", keeping="availability"}', values: '-1+0x20' }
      - { series: 'kv_can_lose_members{job="five-copies", instance="a", keeping="availability"}', values: '0+0x20' }
      - { series: 'kv_members{job="five-copies", instance="a", state="down"}', values: '2+0x20' }
      - { series: 'kv_can_lose_members{job="seven-copies", instance="a", keeping="availability"}', values: '1+0x20' }
      - { series: 'kv_can_lose_members{job="seven-copies", instance="cut-off", keeping="availability"}', values: '-1+0x20' }
      - { series: 'kv_health_problem{job="seven-copies", instance="cut-off", problem="no-majority"}', values: '1+0x20' }
      - { series: 'kv_health_problem{job="seven-copies", instance="hung", problem="cannot-sync"}', values: '1+0x20' }
      - { series: 'kv_can_lose_members{job="one-copy", instance="a", keeping="availability"}', values: '0+0x20' }
      - { series: 'kv_members{job="one-copy", instance="a", state="down"}', values: '0+0x20' }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing", alertname!="KvMemberUnheard"})
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="KvKeysUnavailable", job="three-copies"}', value: 1 }
          - { labels: '{alertname="KvNoFailureLeft", job="five-copies"}', value: 1 }
          - { labels: '{alertname="KvNoMajority", job="seven-copies"}', value: 1 }
          - { labels: '{alertname="KvSteppedBack", job="seven-copies"}', value: 1 }

  - name: two of three nodes cannot talk, a link of another cluster flaps, and one of a third is broken for a moment
    interval: 30s
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x40' }
      - { series: 'kv_broken_links{job="cut", instance="a"}', values: '1+0x40' }
      - { series: 'kv_can_lose_members{job="cut", instance="a", keeping="availability"}', values: '0+0x40' }
      - { series: 'kv_broken_links{job="flaps", instance="a"}', values: '0+0x28 1 0 1 0 1 0 1 0 1 0 1' }
      - { series: 'kv_broken_links{job="brief", instance="a"}', values: '0+0x35 1 0 0 0' }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="KvBrokenLinks", job="cut"}', value: 1 }
          - { labels: '{alertname="KvNoFailureLeft", job="cut"}', value: 1 }
          - { labels: '{alertname="KvBrokenLinks", job="flaps"}', value: 1 }

  - name: somebody has paused a move of copies, and nobody resumes it
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x1500' }
      - { series: 'kv_members_wanted{job="kv", instance="a", rule="waits"}', values: '4+0x1500' }
      - { series: 'kv_members_wanted{job="kv", instance="b", rule="waits"}', values: '4+0x1500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="KvMoveHangs"}', value: 1 }

  - name: one cluster is at its maximum, one gets no servers, one grows in waves, and one has a node down
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x60' }
      - { series: 'kv_autoscaler_nodes{job="full", instance="a", kind="present"}', values: '6+0x60' }
      - { series: 'kv_autoscaler_nodes{job="full", instance="a", kind="wanted"}', values: '6+0x60' }
      - { series: 'kv_autoscaler_nodes{job="full", instance="a", kind="needed"}', values: '9+0x60' }
      - { series: 'kv_autoscaler_nodes{job="full", instance="a", kind="max"}', values: '6+0x60' }
      - { series: 'kv_autoscaler_nodes{job="stuck", instance="a", kind="present"}', values: '3+0x39 6+0x20' }
      - { series: 'kv_autoscaler_nodes{job="stuck", instance="a", kind="wanted"}', values: '6+0x14 3 6+0x14 3 6+0x28' }
      - { series: 'kv_autoscaler_nodes{job="waves", instance="a", kind="present"}', values: '3+0x7 6+0x7 9+0x7 12+0x36' }
      - { series: 'kv_autoscaler_nodes{job="waves", instance="a", kind="wanted"}', values: '6+0x7 9+0x7 12+0x44' }
      - { series: 'kv_autoscaler_racks_lacking{job="waves", instance="a"}', values: '0+0x9 1+0x4 0+0x45' }
      - { series: 'kv_autoscaler_racks_lacking{job="uneven", instance="a"}', values: '1+0x60' }
      - { series: 'kv_autoscaler_nodes{job="down", instance="a", kind="present"}', values: '7+0x60' }
      - { series: 'kv_autoscaler_nodes{job="down", instance="a", kind="wanted"}', values: '7+0x60' }
      - { series: 'kv_autoscaler_nodes{job="down", instance="a", kind="needed"}', values: '7+0x60' }
      - { series: 'kv_autoscaler_nodes{job="down", instance="a", kind="max"}', values: '6+0x60' }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname, job) (min_over_time(ALERTS{alertstate="firing"}[25m]))
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="KvAutoscalerAtMaximum", job="full"}', value: 1 }
          - { labels: '{alertname="KvServersDoNotCome", job="uneven"}', value: 1 }
          - { labels: '{alertname="KvServersDoNotCome", job="stuck"}', value: 1 }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing", job="stuck"})
        eval_time: 31m
        exp_samples:
          - { labels: '{alertname="KvServersDoNotCome", job="stuck"}', value: 1 }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing", job="stuck"})
        eval_time: 41m
        exp_samples: []

  - name: a busy node restarts once, and its neighbour was away for ten minutes
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x29 0 1+0x29' }
      - { series: 'kv_ready{job="kv", instance="a"}', values: '1+0x29 _ 0 1+0x28' }
      - { series: 'kv_members{job="kv", instance="a", state="down"}', values: '0+0x9 1+0x9 0+0x39' }
      - { series: 'kv_reads_total{job="kv", instance="a", outcome="found"}', values: '0+6000x29 _ 0+6000x29' }
      - { series: 'kv_reads_total{job="kv", instance="a", outcome="timed-out"}', values: '0+6x29 _ 0+6x29' }
      - { series: 'kv_changes_total{job="kv", instance="a", outcome="applied"}', values: '0+60x29 _ 0+60x29' }
      - { series: 'kv_changes_total{job="kv", instance="a", outcome="conflict"}', values: '0+60x29 _ 0+60x29' }
      - { series: 'kv_writes_total{job="kv", instance="a", outcome="applied"}', values: '0+0x29 _ 0+0x29' }
      - { series: 'kv_writes_total{job="kv", instance="a", outcome="unknown"}', values: '0+0x29 _ 0+0x29' }
      - { series: 'kv_busy_refusals_total{job="kv", instance="a"}', values: '0+0x19 40+0x39' }
      - { series: 'kv_request_duration_seconds_bucket{job="kv", instance="a", operation="write", outcome="applied", le="0.5"}', values: '0+5980x29 _ 0+5980x29' }
      - { series: 'kv_request_duration_seconds_bucket{job="kv", instance="a", operation="write", outcome="applied", le="1"}', values: '0+6000x29 _ 0+6000x29' }
      - { series: 'kv_request_duration_seconds_bucket{job="kv", instance="a", operation="write", outcome="applied", le="+Inf"}', values: '0+6000x29 _ 0+6000x29' }
      - { series: 'kv_disk_full{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'kv_damaged_reads_total{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'kv_scrub_age_seconds{job="kv", instance="a"}', values: '1300000+60x60' }
      - { series: 'kv_scrub_interval_seconds{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'kv_hints_oldest_seconds{job="kv", instance="a", owner="b"}', values: '0+0x9 0+60x9 _x40' }
      - { series: 'kv_repair_debt_seconds{job="kv", instance="a", member="b"}', values: '70+0x9 70+60x9 70+0x39' }
      - { series: 'kv_clock_correction_seconds{job="kv", instance="a"}', values: '0.004+0x60' }
      - { series: 'kv_certificate_expires_seconds{job="kv", instance="a"}', values: '60000000-60x60' }
      - { series: 'kv_credential_expires_seconds{job="kv", instance="a", kind="token", name="web", id="a"}', values: '600000-60x60' }
      - { series: 'kv_credential_lifetime_seconds{job="kv", instance="a", kind="token", name="web", id="a"}', values: '604800+0x60' }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 59m, exp_samples: [] }

  - name: a is overloaded with short lulls, which stalls its writes, and b has one burst
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x25' }
      - { series: 'kv_overloaded{job="kv", instance="a"}', values: '1+0x7 0 1+0x7 0 1+0x7' }
      - { series: 'kv_storage_stalled_seconds_total{job="kv", instance="a"}', values: '0+12x25' }
      - { series: 'kv_overloaded{job="kv", instance="b"}', values: '0+0x9 1 1 0+0x13' }
    promql_expr_test:
      - expr: count by (alertname, instance) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="KvProcessorShort", instance="a"}', value: 1 }

  - name: a client writes a key with siblings without reading it, by way of a, and b owns the key
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x60' }
      - { series: 'kv_writes_total{job="kv", instance="a", outcome="applied"}', values: '0+600x60' }
      - { series: 'kv_writes_total{job="kv", instance="a", outcome="rejected"}', values: '0+600x60' }
      - { series: 'kv_siblings_refused_total{job="kv", instance="a"}', values: '0+0x60' }
      - { series: 'kv_siblings_refused_total{job="kv", instance="b"}', values: '0+600x60' }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 59m, exp_samples: [] }

  - name: backups of one cluster have stopped, another was never backed up, and a third was backed up without one member
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x1700' }
      - { series: 'kv_ready{job="stopped", instance="a"}', values: '1+0x1700' }
      - { series: 'kv_backup_age_seconds{job="stopped", instance="a"}', values: '0+60x1700' }
      - { series: 'kv_ready{job="never", instance="a"}', values: '1+0x1700' }
      - { series: 'kv_ready{job="kv", instance="a"}', values: '1+0x1700' }
      - { series: 'kv_backup_age_seconds{job="kv", instance="a"}', values: '0+60x1700' }
      - { series: 'kv_backup_age_seconds{job="kv", instance="b"}', values: '10+0x1700' }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 25h, exp_samples: [] }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - { labels: '{alertname="KvBackupOld", job="stopped"}', value: 1 }
          - { labels: '{alertname="KvNoBackup", job="never"}', value: 1 }

  - name: paris stays behind, rome catches up after a short outage, and only a node that is cut off misses berlin
    interval: 1m
    input_series:
      - { series: 'up{job="kv", instance="a"}', values: '1+0x20' }
      - { series: 'kv_data_centre_behind{job="kv", instance="a", data_centre="paris"}', values: '1+0x20' }
      - { series: 'kv_data_centre_behind{job="kv", instance="b", data_centre="paris"}', values: '1+0x20' }
      - { series: 'kv_data_centre_behind{job="kv", instance="a", data_centre="rome"}', values: '1+0x3 0+0x16' }
      - { series: 'kv_data_centre_behind{job="kv", instance="a", data_centre="berlin"}', values: '0+0x20' }
      - { series: 'kv_data_centre_behind{job="kv", instance="b", data_centre="berlin"}', values: '0+0x20' }
      - { series: 'kv_data_centre_behind{job="kv", instance="cut-off", data_centre="berlin"}', values: '1+0x20' }
    promql_expr_test:
      - expr: count by (alertname, data_centre) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="KvDataCentreBehind", data_centre="paris"}', value: 1 }

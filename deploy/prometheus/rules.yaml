# Alerts for a cluster whose nodes Prometheus scrapes as the job "kv". docs/reference/metrics.md explains the metrics.
groups:
  - name: kv
    rules:
      - alert: KvNodeDown
        expr: up{job="kv"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          runbook: docs/operations/failure-modes.md#one-owner-of-a-key-is-down
      # If service discovery no longer finds a node, as with a deleted or pending pod, its series "up" ends instead of becoming 0.
      - alert: KvClusterDown
        expr: max by (job) (up{job="kv"}) == 0 or absent(up{job="kv"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'no node answers, or Prometheus finds none'
          runbook: docs/operations/failure-modes.md#all-owners-of-a-key-are-down
      # A node that is cut off sees the worst, so these two take the best view of all nodes.
      - alert: KvKeysUnavailable
        expr: max by (job) (kv_can_lose_members{keeping="availability"}) < 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'some keys have lost the majority of their replicas: kv status says which nodes are missing'
          runbook: docs/operations/failure-modes.md#two-owners-of-a-key-are-down
      # With one or two copies there is never a margin, so something must also be wrong.
      - alert: KvNoFailureLeft
        expr: >-
          max by (job) (kv_can_lose_members{keeping="availability"}) == 0
          and (min by (job) (kv_members{state="down"}) > 0 or max by (job) (kv_health_problem) > 0
          or max by (job) (kv_broken_links) > 0)
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: 'if one more node fails, some requests fail'
          runbook: docs/operations/failure-modes.md#one-owner-of-a-key-is-down
      - alert: KvSteppedBack
        expr: kv_health_problem{problem=~"cannot-sync|cannot-read"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} serves nothing, because its disk hangs or fails'
          runbook: docs/operations/failure-modes.md#a-disk-hangs
      - alert: KvNoMajority
        expr: kv_health_problem{problem="no-majority"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not hear a majority of the voters'
          runbook: docs/operations/failure-modes.md#most-voters-are-down
      - alert: KvNotReady
        expr: kv_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} runs, but does not serve requests'
          runbook: docs/operations/failure-modes.md#power-is-lost-everywhere
      - alert: KvMemberUnheard
        expr: kv_members{state="down"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} hears nothing from {{ $value }} nodes'
          runbook: docs/operations/failure-modes.md#the-network-loses-or-delays-messages
      # A link that flaps is broken only for a part of each minute.
      - alert: KvBrokenLinks
        expr: max by (job) (max_over_time(kv_broken_links[1m])) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} pairs of running nodes cannot talk: kv status names them'
          runbook: docs/operations/failure-modes.md#two-nodes-cannot-talk
      - alert: KvMoveHangs
        expr: min by (job) (kv_members_wanted{rule="waits"}) > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: 'the cluster has been waiting for a day: GET /v1/cluster/autoscaler says for what, and kv status says how many replicas still move'
          runbook: docs/operations/add-server.md#add-a-server
      # The wanted size is above the maximum too while a node is down, or while the cluster shrinks to a new maximum.
      - alert: KvAutoscalerAtMaximum
        expr: >-
          max by (job) (kv_autoscaler_nodes{kind="needed"} > ignoring (kind) kv_autoscaler_nodes{kind="max"}
          > ignoring (kind) kv_autoscaler_nodes{kind="wanted"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'the cluster needs {{ $value }} nodes, which is more than its maximum'
          runbook: docs/operations/autoscaling.md#see-why-the-size-stays
      # The cluster withdraws the wanted size for a moment every 15 minutes, so this counts the minutes.
      - alert: KvServersDoNotCome
        expr: >-
          sum_over_time(max by (job) (kv_autoscaler_nodes{kind="wanted"}
          > bool ignoring (kind) kv_autoscaler_nodes{kind="present"})[15m:1m]) > 10
          unless on (job) kv_autoscaler_nodes{kind="present"} > min_over_time(kv_autoscaler_nodes{kind="present"}[15m])
          or sum_over_time(max by (job) (kv_autoscaler_racks_lacking > bool 0)[15m:1m]) > 10
        labels: { severity: warning }
        annotations:
          summary: 'the cluster has needed more servers for ten minutes, and none has joined where it needs them'
          runbook: docs/operations/autoscaling.md#see-why-the-size-stays

      - alert: KvReadsFail
        expr: >-
          sum by (job) (rate(kv_reads_total{outcome=~"unavailable|timed-out|repair-incomplete"}[5m]))
          / sum by (job) (rate(kv_reads_total[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the reads fail'
          runbook: docs/operations/failure-modes.md#two-owners-of-a-key-are-down
      - alert: KvWritesFail
        expr: >-
          (sum by (job) (rate(kv_writes_total{outcome=~"rejected|unknown"}[5m]))
          - sum by (job) (rate(kv_siblings_refused_total[5m])))
          / sum by (job) (rate(kv_writes_total[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the writes fail'
          runbook: docs/operations/failure-modes.md#two-owners-of-a-key-are-down
      - alert: KvStrongChangesFail
        expr: >-
          sum by (job) (rate(kv_changes_total{outcome=~"unavailable|unknown"}[5m]))
          / sum by (job) (rate(kv_changes_total[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the changes in strong keyspaces fail'
          runbook: docs/operations/failure-modes.md#a-majority-of-the-owners-of-a-strong-key-cannot-be-reached
      - alert: KvRequestsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, operation, le)
          (rate(kv_request_duration_seconds_bucket{operation=~"read|write|change"}[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'one of a hundred operations of the kind {{ $labels.operation }} takes longer than {{ $value | humanizeDuration }}'
          runbook: docs/operations/monitoring.md#why-is-it-slow
      - alert: KvOverloaded
        expr: rate(kv_busy_refusals_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} refuses requests because it has too much to do'
          runbook: docs/operations/failure-modes.md#a-node-is-overloaded
      - alert: KvProcessorShort
        expr: avg_over_time(kv_overloaded[5m]) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} lacks CPU time: send fewer requests, or add nodes as kv status advises'
          runbook: docs/operations/monitoring.md#overload
      - alert: KvEventLoopLate
        expr: nodejs_eventloop_lag_p99_seconds{job="kv"} > 0.2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'every hundredth turn of {{ $labels.instance }} is {{ $value | humanizeDuration }} late'
          runbook: docs/operations/failure-modes.md#a-node-is-overloaded

      - alert: KvDiskFull
        expr: kv_disk_full == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} refuses writes because its disk is full'
          runbook: docs/operations/failure-modes.md#a-disk-is-full
      - alert: KvDiskNearlyFull
        expr: kv_disk_bytes{kind="free"} / ignoring (kind) kv_disk_bytes{kind="total"} < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'only {{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} is free'
          runbook: docs/operations/failure-modes.md#a-disk-is-full
      # Writes also stall if compactions lack processor time.
      - alert: KvDiskSlow
        expr: (rate(kv_storage_stalled_seconds_total[5m]) > 0.1 unless kv_overloaded == 1) or kv_disk_slow == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'the disk of {{ $labels.instance }} is too slow for its writes'
          runbook: docs/operations/failure-modes.md#a-node-its-disk-or-its-link-is-slow
      - alert: KvDiskDamaged
        expr: increase(kv_damaged_reads_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot read a part of its data'
          runbook: docs/operations/failure-modes.md#data-on-a-disk-is-corrupted
      - alert: KvScrubOverdue
        expr: kv_scrub_age_seconds > 2 * (kv_scrub_interval_seconds > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has not verified all its files for {{ $value | humanizeDuration }}'
          runbook: docs/operations/repair.md#the-weekly-scrub
      - alert: KvRangesLost
        expr: kv_lost_ranges > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} corrupted ranges of {{ $labels.instance }} do not come back from their other owners'
          runbook: docs/operations/failure-modes.md#data-on-a-disk-is-corrupted
      - alert: KvHandBackIncomplete
        expr: kv_hand_back_folders{state="incomplete"} > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} may have acknowledged writes that it could not hand back to the cluster'
          runbook: docs/operations/healing.md#writes-that-cannot-be-merged

      # A single node that is cut off calls all other data centres behind, so half of the nodes must agree.
      - alert: KvDataCentreBehind
        expr: avg by (job, data_centre) (kv_data_centre_behind) >= 0.5
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'the data centre {{ $labels.data_centre }} is behind: kv status says up to when it is complete'
          runbook: docs/operations/monitoring.md#how-far-a-data-centre-is-behind
      - alert: KvHintsOld
        expr: kv_hints_oldest_seconds > 7200
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} soon drops writes that it keeps for {{ $labels.owner }}: bring {{ $labels.owner }} back'
          runbook: docs/operations/failure-modes.md#an-owner-is-down-for-hours
      - alert: KvRepairBehind
        expr: kv_repair_debt_seconds > 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: >-
            {{ $labels.instance }} and {{ $labels.member }} have not compared their replicas for {{ $value | humanizeDuration }}
          runbook: docs/operations/failure-modes.md#an-owner-is-down-for-hours
      - alert: KvErasureOverdue
        expr: kv_erasure_overdue == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} reports that deleted values have stayed in the files for longer than the limit'
          runbook: docs/operations/repair.md#erasure-is-overdue
      - alert: KvDeletionsKept
        expr: kv_purge_debt_seconds > 86400
        labels: { severity: warning }
        annotations:
          summary: 'deletions fill the disk of {{ $labels.instance }}, because of {{ $labels.member }}'
          runbook: docs/operations/failure-modes.md#a-node-is-down-for-weeks

      - alert: KvClockOff
        expr: abs(kv_clock_correction_seconds) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'the clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}'
          runbook: docs/operations/failure-modes.md#a-wall-clock-is-wrong
      # For daily backups. With `kv backup --follow` the age stays below a minute, so you can lower the limit.
      - alert: KvBackupOld
        expr: min by (job) (kv_backup_age_seconds) > 26 * 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'the last good backup is {{ $value | humanizeDuration }} old'
          runbook: docs/operations/backup.md#verify-backups
      - alert: KvNoBackup
        expr: count by (job) (kv_ready) unless count by (job) (kv_backup_age_seconds)
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: 'no backup of this cluster has succeeded yet'
          runbook: docs/operations/backup.md#verify-backups
      - alert: KvCertificateExpires
        expr: kv_certificate_expires_seconds < 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: 'the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          runbook: docs/operations/renew-certificates.md#renew-certificates
      - alert: KvCredentialExpires
        # The last 30 days, or the last third of a short life.
        expr: min by (job, kind, name, id) (kv_credential_expires_seconds < clamp_max(kv_credential_lifetime_seconds / 3, 30 * 86400))
        labels: { severity: warning }
        annotations:
          summary: 'the {{ $labels.kind }} {{ $labels.name }} expires in {{ $value | humanizeDuration }}'
          runbook: docs/operations/renew-certificates.md#tokens-and-certificates-of-clients
      - alert: KvAccessRefused
        expr: sum by (job, instance, reason) (rate(kv_access_refused_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} refuses many connections or requests: {{ $labels.reason }}'
          runbook: docs/operations/tls.md#when-access-is-refused
      - alert: KvFewFilesLeft
        expr: process_open_fds{job="kv"} / process_max_fds{job="kv"} > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} may soon open no more files and connections'
          runbook: docs/operations/failure-modes.md#more-clients-connect-than-a-node-may-have-files-open

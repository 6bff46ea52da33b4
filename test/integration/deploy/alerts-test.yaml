# For `promtool test rules`. Each rule fires for the server `bad`, and not for the server `good`.
rule_files: [../../../docs/deploy/helm/monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="bad",instance="bad"}', values: "1 1 0x30" }
      - { series: 'quorate_info{job="bad",instance="bad"}', values: "1 1 stale" }
      - { series: 'up{job="good",instance="good"}', values: "1x32" }
      - { series: 'quorate_info{job="good",instance="good"}', values: "1x32" }
    alert_rule_test:
      - eval_time: 5m
        alertname: QuorateServerDown
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: warning }
            exp_annotations:
              summary: "bad does not answer."
              hint: "Start the server again. If it is lost, start a new one: the cluster replaces the old member."

  - interval: 1m
    input_series:
      - { series: 'quorate_has_leader{job="bad",instance="bad"}', values: "1 0x30" }
      - { series: 'quorate_has_leader{job="good",instance="good"}', values: "1x4 0 1x30" }
    alert_rule_test:
      - eval_time: 5m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: critical }
            exp_annotations:
              summary: "bad has no leader, so it accepts no writes."
              hint: 'Run "quorate status". It names the servers that must come back.'

  - interval: 1m
    input_series:
      - { series: 'quorate_writes_work{job="bad",instance="bad"}', values: "0x30" }
      - { series: 'quorate_has_leader{job="bad",instance="bad"}', values: "1x30" }
      - { series: 'quorate_writes_work{job="good",instance="good"}', values: "1x30" }
      - { series: 'quorate_has_leader{job="good",instance="good"}', values: "1x30" }
    alert_rule_test:
      - eval_time: 5m
        alertname: QuorateWritesFail
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: critical }
            exp_annotations:
              summary: "bad has a leader, but writes fail."
              hint: 'Run "quorate status" at this server. It says what to do.'

  - interval: 1m
    input_series:
      - { series: 'quorate_fault_tolerance{job="bad",instance="bad"}', values: "0x30" }
      - { series: 'quorate_is_leader{job="bad",instance="bad"}', values: "1x30" }
      - { series: 'quorate_fault_tolerance{job="good",instance="good"}', values: "1x30" }
      - { series: 'quorate_is_leader{job="good",instance="good"}', values: "1x30" }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateNoFaultTolerance
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: warning }
            exp_annotations:
              summary: "The next failure stops the cluster."
              hint: 'Run "quorate status". Start, repair or undrain the voters that it names, or add servers. Do not restart any other server now.'

  - interval: 1m
    input_series:
      - {
          series: 'quorate_finding{job="bad",instance="bad",kind="zones",severity="warning"}',
          values: "1x30",
        }
      - { series: 'quorate_is_leader{job="bad",instance="bad"}', values: "1x30" }
      - {
          series: 'quorate_finding{job="good",instance="good",kind="zones",severity="warning"}',
          values: "1 stale",
        }
      - { series: 'quorate_is_leader{job="good",instance="good"}', values: "1x30" }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateNoZoneTolerance
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, kind: zones, severity: warning }
            exp_annotations:
              summary: "The loss of one zone can stop the cluster, although it has three or more."
              hint: 'Run "quorate members plan". It says why the votes are not spread. Each zone needs a healthy server.'

  - interval: 1m
    input_series:
      - {
          series: 'quorate_member_unhealthy{job="bad",instance="bad",member="b",problem="full"}',
          values: "1x30",
        }
      - { series: 'quorate_is_leader{job="bad",instance="bad"}', values: "1x30" }
      - {
          series: 'quorate_member_unhealthy{job="good",instance="good",member="b",problem="full"}',
          values: "0x4 1 0x20",
        }
      - { series: 'quorate_is_leader{job="good",instance="good"}', values: "1x30" }
    alert_rule_test:
      - eval_time: 5m
        alertname: QuorateMemberUnhealthy
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, member: b, problem: full, severity: warning }
            exp_annotations:
              summary: "b is unhealthy: full."
              hint: 'Run "quorate members why" with its name. Check its disk and its log.'

  - interval: 1m
    input_series:
      - { series: 'quorate_member_drained{job="bad",instance="bad",member="b"}', values: "1x130" }
      - { series: 'quorate_is_leader{job="bad",instance="bad"}', values: "1x130" }
      - {
          series: 'quorate_member_drained{job="good",instance="good",member="b"}',
          values: "0x60 1x70",
        }
      - { series: 'quorate_is_leader{job="good",instance="good"}', values: "1x130" }
    alert_rule_test:
      - eval_time: 125m
        alertname: QuorateMemberDrained
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, member: b, severity: warning }
            exp_annotations:
              summary: "b has been drained for two hours."
              hint: 'If its maintenance is over, run "quorate members undrain" with its name.'

  - interval: 1m
    input_series:
      - { series: 'quorate_leader_changes_total{job="bad",instance="bad"}', values: "1+1x30" }
      - { series: 'quorate_leader_changes_total{job="good",instance="good"}', values: "1x10 2x20" }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateFrequentElections
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: warning }
            exp_annotations:
              summary: "bad has seen many leaders in 15 minutes."
              hint: "Look at the timeline in the console. Slow disks, lost packets and busy CPUs cause elections."

  - interval: 1m
    input_series:
      - { series: 'quorate_alarm{job="bad",instance="bad"}', values: "1x30" }
      - { series: 'quorate_alarm{job="good",instance="good"}', values: "0x30" }
    alert_rule_test:
      - eval_time: 5m
        alertname: QuorateAlarm
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: critical }
            exp_annotations:
              summary: "bad has a full disk, damaged data, data near its limit, or a stream that a group holds back."
              hint: 'Run "quorate status" at this server. It says what to do.'

  - interval: 1m
    input_series:
      - { series: 'quorate_used_bytes{job="bad",instance="bad",of="state"}', values: "75x30" }
      - { series: 'quorate_limit_bytes{job="bad",instance="bad",of="state"}', values: "100x30" }
      - { series: 'quorate_used_bytes{job="good",instance="good",of="state"}', values: "65x30" }
      - { series: 'quorate_limit_bytes{job="good",instance="good",of="state"}', values: "100x30" }
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorateDataNearLimit
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, of: state, severity: warning }
            exp_annotations:
              summary: "The data on bad uses more than 70 % of its limit."
              hint: "Delete data, or raise state-bytes-max (state) or memory-bytes-max (state-heap) on all servers."

  - interval: 1m
    input_series:
      - {
          series: 'quorate_log_sync_duration_seconds_bucket{job="bad",instance="bad",le="0.008"}',
          values: "0+50x30",
        }
      - {
          series: 'quorate_log_sync_duration_seconds_bucket{job="bad",instance="bad",le="1.024"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_log_sync_duration_seconds_bucket{job="bad",instance="bad",le="+Inf"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_log_sync_duration_seconds_bucket{job="good",instance="good",le="0.008"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_log_sync_duration_seconds_bucket{job="good",instance="good",le="1.024"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_log_sync_duration_seconds_bucket{job="good",instance="good",le="+Inf"}',
          values: "0+100x30",
        }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateSlowDisk
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: warning }
            exp_annotations:
              summary: "Writes to the log of bad take more than 250 ms."
              hint: "Give the data directory a faster disk, or one that no other program uses."

  - interval: 1m
    input_series:
      - {
          series: 'quorate_request_duration_seconds_bucket{job="bad",instance="bad",method="Put",le="0.008"}',
          values: "0+50x30",
        }
      - {
          series: 'quorate_request_duration_seconds_bucket{job="bad",instance="bad",method="Put",le="1.024"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_request_duration_seconds_bucket{job="bad",instance="bad",method="Put",le="+Inf"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_request_duration_seconds_bucket{job="good",instance="good",method="Put",le="0.008"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_request_duration_seconds_bucket{job="good",instance="good",method="Put",le="1.024"}',
          values: "0+100x30",
        }
      - {
          series: 'quorate_request_duration_seconds_bucket{job="good",instance="good",method="Put",le="+Inf"}',
          values: "0+100x30",
        }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateSlowWrites
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: warning }
            exp_annotations:
              summary: "Writes at bad take more than 500 ms."
              hint: "Compare the sync times, the round trips and the delay of the event loop in the dashboard."

  - interval: 1m
    input_series:
      - { series: 'quorate_proposals_failed_total{job="bad",instance="bad"}', values: "0+100x30" }
      - { series: 'quorate_proposals_failed_total{job="good",instance="good"}', values: "0 900x30" }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateFailingWrites
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, severity: warning }
            exp_annotations:
              summary: "Writes at bad fail again and again."
              hint: 'Look at the results in quorate_requests_total, and run "quorate status".'

  - interval: 1m
    input_series:
      - {
          series: 'quorate_member_missing_entries{job="bad",instance="bad",member="b"}',
          values: "200000x30",
        }
      - {
          series: 'quorate_member_missing_entries{job="good",instance="good",member="b"}',
          values: "500x30",
        }
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorateMemberBehind
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, member: b, severity: warning }
            exp_annotations:
              summary: "b is far behind the leader."
              hint: 'Run "quorate members why" with its name. Check its disk and its network.'

  - interval: 1m
    input_series:
      - {
          series: 'quorate_overflows_total{job="bad",instance="bad",of="requests"}',
          values: "0+1x30",
        }
      - {
          series: 'quorate_overflows_total{job="good",instance="good",of="requests"}',
          values: "0 7x30",
        }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateLimitReached
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, of: requests, severity: warning }
            exp_annotations:
              summary: "bad keeps reaching the limit requests."
              hint: "Find this name in docs/reference/limits.md."

  - interval: 1m
    input_series:
      - {
          series: 'quorate_finding{job="bad",instance="bad",kind="clock",severity="warning",member="b"}',
          values: "1x30",
        }
      - { series: 'quorate_is_leader{job="bad",instance="bad"}', values: "1x30" }
      - {
          series: 'quorate_finding{job="good",instance="good",kind="clock",severity="warning",member="b"}',
          values: "1 stale",
        }
      - { series: 'quorate_is_leader{job="good",instance="good"}', values: "1x30" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateClockOffset
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, kind: clock, member: b, severity: warning }
            exp_annotations:
              summary: "The clock of b is wrong by more than a second."
              hint: "Check its time service (NTP)."

  - interval: 1m
    input_series:
      - {
          series: 'quorate_backup_age_seconds{job="bad",instance="bad",by="b"}',
          values: "100000x30",
        }
      - {
          series: 'quorate_backup_age_seconds{job="good",instance="good",by="b"}',
          values: "3000x30",
        }
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorateOldBackup
        exp_alerts:
          - exp_labels: { job: bad, severity: warning }
            exp_annotations:
              summary: "The newest full backup is more than a day old."
              hint: "quorate status says why backups fail."

  - interval: 1m
    input_series:
      - { series: 'quorate_backup_failing{job="bad",instance="bad"}', values: "1x10" }
      - { series: 'quorate_backup_failing{job="good",instance="good"}', values: "0 0 0 0 1 0x5" }
    alert_rule_test:
      - eval_time: 4m
        alertname: QuorateBackupsFail
        exp_alerts:
          - exp_labels: { job: bad, severity: warning }
            exp_annotations:
              summary: "New writes do not reach the backups."
              hint: "quorate status says why. After five minutes the backups may get a gap."

  - interval: 1m
    input_series:
      - {
          series: 'quorate_finding{job="bad",instance="bad",kind="certificate",severity="warning",member="a"}',
          values: "1x30",
        }
      - {
          series: 'quorate_finding{job="good",instance="good",kind="certificate",severity="warning",member="a"}',
          values: "1 stale",
        }
    alert_rule_test:
      - eval_time: 15m
        alertname: QuorateCertificateExpires
        exp_alerts:
          - exp_labels: { job: bad, instance: bad, kind: certificate, member: a, severity: warning }
            exp_annotations:
              summary: "bad: a certificate expires within 14 days."
              hint: 'Replace the one that "quorate status" names. For a client, the log of this server has its name, and "quorate cert new" makes one.'

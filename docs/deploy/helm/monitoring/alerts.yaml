# Alert rules for Prometheus. Add this file to `rule_files`; see docs/guides/monitoring.md.
groups:
  - name: quorate
    rules:
      - alert: QuorateServerDown
        expr: up == 0 and on (job) count by (job) (last_over_time(quorate_info[1d]))
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
          hint: 'Start the server again. If it is lost, start a new one: the cluster replaces the old member.'

      - alert: QuorateNoLeader
        expr: quorate_has_leader == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has no leader, so it accepts no writes.'
          hint: 'Run "quorate status". It names the servers that must come back.'

      - alert: QuorateWritesFail
        expr: quorate_writes_work == 0 and quorate_has_leader == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has a leader, but writes fail.'
          hint: 'Run "quorate status" at this server. It says what to do.'

      - alert: QuorateNoFaultTolerance
        expr: quorate_fault_tolerance == 0 and quorate_is_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The next failure stops the cluster.'
          hint: 'Run "quorate status". Start, repair or undrain the voters that it names, or add servers. Do not restart any other server now.'

      - alert: QuorateNoZoneTolerance
        expr: quorate_finding{kind="zones"} and on (job, instance) quorate_is_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The loss of one zone can stop the cluster, although it has three or more.'
          hint: 'Run "quorate members plan". It says why the votes are not spread. Each zone needs a healthy server.'

      - alert: QuorateMemberUnhealthy
        expr: quorate_member_unhealthy == 1 and on (job, instance) quorate_is_leader == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.member }} is unhealthy: {{ $labels.problem }}.'
          hint: 'Run "quorate members why" with its name. Check its disk and its log.'

      - alert: QuorateMemberDrained
        expr: quorate_member_drained == 1 and on (job, instance) quorate_is_leader == 1
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.member }} has been drained for two hours.'
          hint: 'If its maintenance is over, run "quorate members undrain" with its name.'

      - alert: QuorateFrequentElections
        expr: increase(quorate_leader_changes_total[15m]) >= 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has seen many leaders in 15 minutes.'
          hint: 'Look at the timeline in the console. Slow disks, lost packets and busy CPUs cause elections.'

      - alert: QuorateAlarm
        expr: quorate_alarm == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has a full disk, damaged data, data near its limit, or a stream that a group holds back.'
          hint: 'Run "quorate status" at this server. It says what to do.'

      - alert: QuorateDataNearLimit
        expr: quorate_used_bytes{of=~"state|state-heap"} / quorate_limit_bytes > 0.7
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The data on {{ $labels.instance }} uses more than 70 % of its limit.'
          hint: 'Delete data, or raise state-bytes-max (state) or memory-bytes-max (state-heap) on all servers.'

      - alert: QuorateSlowDisk
        expr: histogram_quantile(0.99, rate(quorate_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Writes to the log of {{ $labels.instance }} take more than 250 ms.'
          hint: 'Give the data directory a faster disk, or one that no other program uses.'

      - alert: QuorateSlowWrites
        expr: histogram_quantile(0.99, sum without (protocol, method) (rate(quorate_request_duration_seconds_bucket{method=~"(.*/)?(Put|Add|Txn|Delete|DeleteRange|Append|Consume)"}[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Writes at {{ $labels.instance }} take more than 500 ms.'
          hint: 'Compare the sync times, the round trips and the delay of the event loop in the dashboard.'

      - alert: QuorateFailingWrites
        expr: rate(quorate_proposals_failed_total[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Writes at {{ $labels.instance }} fail again and again.'
          hint: 'Look at the results in quorate_requests_total, and run "quorate status".'

      - alert: QuorateMemberBehind
        expr: quorate_member_missing_entries > 100000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.member }} is far behind the leader.'
          hint: 'Run "quorate members why" with its name. Check its disk and its network.'

      - alert: QuorateLimitReached
        expr: rate(quorate_overflows_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps reaching the limit {{ $labels.of }}.'
          hint: 'Find this name in docs/reference/limits.md.'

      - alert: QuorateClockOffset
        expr: quorate_finding{kind="clock"} and on (job, instance) quorate_is_leader == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The clock of {{ $labels.member }} is wrong by more than a second.'
          hint: 'Check its time service (NTP).'

      - alert: QuorateOldBackup
        expr: min by (job) (quorate_backup_age_seconds) > 26 * 3600
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The newest full backup is more than a day old.'
          hint: 'quorate status says why backups fail.'

      - alert: QuorateBackupsFail
        expr: max by (job) (quorate_backup_failing) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'New writes do not reach the backups.'
          hint: 'quorate status says why. After five minutes the backups may get a gap.'

      - alert: QuorateCertificateExpires
        expr: quorate_finding{kind="certificate"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }}: a certificate expires within 14 days.'
          hint: 'Replace the one that "quorate status" names. For a client, the log of this server has its name, and "quorate cert new" makes one.'

# Prometheus alert rules for one Millrace cluster. See docs/guides/monitoring.md.
groups:
  - name: millrace
    rules:
      - alert: MillraceBrokerDown
        expr: up{job="millrace"} == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Broker {{ $labels.instance }} is down"
          description: "Read its log and restart it."

      - alert: MillraceBrokerNotReady
        expr: millrace_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} is not ready"
          description: "Its /health/ready page gives the reason."

      - alert: MillracePartitionsLeaderless
        expr: max by (topic) (millrace_partitions_leaderless) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} have no reachable leader"
          description: "Run `millrace cluster status`, and bring back a majority of the replicas."

      - alert: MillracePartitionsUnderReplicated
        expr: sum by (topic) (millrace_partitions_under_replicated) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} are under-replicated"
          description: "Run `millrace cluster status`. Do not restart another broker."

      - alert: MillraceDiskFillingUp
        expr: |
          millrace_disk_free_bytes < 2 * millrace_disk_low_bytes
          or predict_linear(millrace_disk_free_bytes[1h], 4 * 3600) < millrace_disk_low_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is running out of space"
          description: "Run `millrace topic sizes`, then shorten the retention or add space."

      - alert: MillraceCorruptionFound
        expr: increase(millrace_scrub_corrupt_segments_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} found a corrupt segment"
          description: "The broker repairs it from other replicas. Check the disk."

      - alert: MillraceCertificateExpiring
        expr: millrace_certificate_expiry_seconds < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "`millrace cluster status` names it. Renew it as in docs/guides/security.md."

      - alert: MillraceProducersThrottled
        expr: rate(millrace_produce_errors_total{error="THROTTLED"}[2m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Broker {{ $labels.instance }} is throttling producers"
          description: "Check the fsync latency and the append budget."

      # The oldest unprocessed record ages as fast as the clock, so it is still the same record.
      - alert: MillraceGroupStalled
        expr: |
          max by (group, topic) (
            millrace_group_lag_seconds > 60 and deriv(millrace_group_lag_seconds[1m]) > 0.95
          )
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} makes no progress on {{ $labels.topic }}"
          description: "Run `millrace group why {{ $labels.group }}`."

      # The lag has reached 80% of the retention time.
      - alert: MillraceRetentionOvertakesGroup
        expr: |
          min by (group, topic) (
            millrace_group_retention_left_seconds < millrace_group_lag_seconds / 4
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} may lose records in {{ $value | humanizeDuration }}"
          description: "Extend the retention of {{ $labels.topic }}, or add consumers."

      # increase() misses the first dead letter if the topic was created for it. max_over_time()
      # keeps the alert firing if the broker that stored that letter goes down.
      - alert: MillraceDeadLetters
        expr: |
          sum by (topic) (
            increase(millrace_produced_records_total{topic=~".+[.]dlq"}[10m]) > 0
            or (
              max_over_time(millrace_produced_records_total{topic=~".+[.]dlq"}[10m]) > 0
              unless millrace_produced_records_total offset 10m
            )
          )
        labels: {severity: warning}
        annotations:
          summary: "New dead letters in {{ $labels.topic }}"
          description: "Inspect them with `millrace dlq`."

      - alert: MillraceQueueStalled
        expr: |
          sum by (queue) (millrace_queue_records{state=~"ready|unindexed"}) > 0
          unless sum by (queue) (rate(millrace_queue_acks_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} has waiting records but no acks"
          description: "Check its workers, and run `millrace queue describe {{ $labels.queue }}`."

      - alert: MillraceQueueHasDeadRecords
        expr: sum by (queue) (millrace_queue_records{state="dead"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Failed records remain in queue {{ $labels.queue }}"
          description: "They block their keys, or the dead-letter topic is unavailable."

      - alert: MillraceTransactionStuck
        expr: max(millrace_transaction_oldest_age_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction has held back its readers for {{ $value | humanizeDuration }}"
          description: "Find it with `millrace transaction list`, and end it with `transaction abort`."

      - alert: MillraceStateNearLimit
        expr: |
          millrace_budget_used_bytes{budget=~"groups|offsets|producers|queues|transactional_ids|transactions|.*_led"}
          / millrace_budget_limit_bytes > 0.7
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The memory for {{ $labels.budget }} is nearly full on {{ $labels.instance }}"
          description: "One user is stopped at 75%. Delete unused objects or raise the limit."

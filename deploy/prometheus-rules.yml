# Prometheus rules for Cairn. They expect one scrape job named "cairn" for each cluster's nodes.
groups:
  - name: cairn
    rules:
      - alert: CairnAlert
        expr: max by (job, name, severity) (cairn_alerts_firing) > 0
        annotations:
          summary: "Cairn reports {{ $labels.name }}"
          description: "Run 'cairn alerts' for the cause and what to do."
      # These name the disk or the reader behind a built-in alert. They follow its limit and its silence, and would page a
      # second time, so their severity is info.
      - alert: CairnDiskLow
        expr: >
          bottomk by (job) (1, cairn_disk_free_bytes / cairn_disk_size_bytes)
          and on (job) cairn_alerts_firing{name=~"DiskLow|DiskFilling"} > 0
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk free"
      - alert: CairnDiskRunningOut
        expr: cairn_disk_full_in_seconds and on (job) cairn_alerts_firing{name="DiskRunningOut"} > 0
        labels:
          severity: info
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full in {{ $value | humanizeDuration }}"
      - alert: CairnSlotLagging
        expr: >
          topk by (job) (1, max by (job, slot) (cairn_slot_lag_seconds))
          and on (job) cairn_alerts_firing{name="SlotLagging"} > 0
        labels:
          severity: info
        annotations:
          summary: "The slot {{ $labels.slot }} is {{ $value | humanizeDuration }} behind"
      - alert: CairnViewLagging
        expr: >
          topk by (job) (1, max by (job, job_id, view) (cairn_view_lag_seconds))
          and on (job) cairn_alerts_firing{name="ViewLagging"} > 0
        labels:
          severity: info
        annotations:
          summary: "Job {{ $labels.job_id }} {{ $labels.view }} is {{ $value | humanizeDuration }} behind"
      - alert: CairnConsumerLagging
        expr: >
          topk by (job) (1, max by (job, group, topic) (cairn_consumer_lag_seconds))
          and on (job) cairn_alerts_firing{name="ConsumerLagging"} > 0
        labels:
          severity: info
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
      - alert: CairnUnreachable
        expr: max by (job) (up{job="cairn"}) == 0 or absent(up{job="cairn"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No node of the cluster answers"
      - alert: CairnUnknownOutcomes
        expr: sum by (job) (increase(cairn_request_unknown_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Clients got writes with an unknown outcome"
      - alert: CairnTimeZoneRulesDiffer
        expr: count by (job) (count by (job, time_zone_rules) (cairn_info)) > 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The nodes have different time zone rules"
          description: "'cairn status' names them. Give all nodes the same build, and then run 'cairn check'."
      - alert: CairnFailedLogins
        expr: sum by (job) (rate(cairn_login_failures_total[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "More than one login a second fails"
          description: "The nodes' login.failed events name the clients."

# Prometheus rules for Cairn. They expect one scrape job named "cairn" for each cluster's nodes.
groups:
  - name: cairn
    rules:
      - alert: CairnAlert
        expr: max by (job, name, severity) (cairn_alerts_firing) > 0
        annotations:
          summary: "Cairn reports {{ $labels.name }}"
          description: "Run 'cairn alerts' for the cause and what to do."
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
      - alert: CairnFailedLogins
        expr: sum by (job) (rate(cairn_login_failures_total[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "More than one login a second fails"
          description: "The nodes' login.failed events name the clients."

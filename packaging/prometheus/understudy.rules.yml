# Alerts on what Understudy's servers say at --metrics. docs/operations.md names the families.
groups:
  - name: understudy
    rules:
      - alert: UnderstudyAtRisk
        expr: understudy_pair_oldest_at_risk_seconds > 300
        labels: {severity: warning}
        annotations:
          summary: "What was written to pair {{ $labels.pair }} has been on one machine only for {{ $value | humanizeDuration }}."
      - alert: UnderstudyHalfDown
        expr: understudy_member_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} is down."
      - alert: UnderstudyUnreachable
        expr: understudy_member_unreachable == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} runs, but does not answer at the address that clients are given."
      - alert: UnderstudyNoBackup
        expr: count by (pair) (count by (pair, server) (understudy_member_up)) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Pair {{ $labels.pair }} has one server only, so all its files are on one machine."
      - alert: UnderstudyNotServing
        expr: understudy_pair_serving == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Pair {{ $labels.pair }} takes no writes."
      - alert: UnderstudyNotInSync
        expr: understudy_member_in_sync == 0 and understudy_member_up == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} runs, and still lacks what its partner has."
      - alert: UnderstudyDiskFilling
        expr: >
          understudy_disk_free_bytes / understudy_disk_size_bytes < 0.1
          or understudy_disk_out_of_inodes == 1
          or understudy_disk_reserve_bytes < understudy_disk_reserve_wanted_bytes
          or understudy_member_disk_reserve_bytes < understudy_member_disk_reserve_wanted_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk under {{ or $labels.server $labels.instance }} is nearly full."
      - alert: UnderstudyDamage
        expr: understudy_member_damaged_records > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} has damaged records that its partner could not repair; EVENTS names them."
      - alert: UnderstudyCatalogueDamage
        expr: understudy_catalogue_damaged > 0
        labels: {severity: critical}
        annotations:
          summary: "The catalogue of the name node at {{ $labels.instance }} is damaged, and it may not start again; see its log."
      - alert: UnderstudyLoss
        expr: understudy_pair_lost_files > 0
        labels: {severity: critical}
        annotations:
          summary: "The newest version of {{ $value }} files of pair {{ $labels.pair }} was lost with a disk; EVENTS names them."
      - alert: UnderstudyAuditTrail
        expr: increase(understudy_audit_failures_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The server at {{ $labels.instance }} cannot write its audit trail, and lines are lost."
      - alert: UnderstudyCertificateEnds
        expr: >
          understudy_member_certificate_expiry_timestamp_seconds - time() < 5 * 24 * 3600
          or understudy_certificate_expiry_timestamp_seconds - time() < 5 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ or $labels.server $labels.instance }} ends in {{ $value | humanizeDuration }}, and was not renewed."
      - alert: UnderstudyNameNodeAway
        expr: max by (name_node) (understudy_name_node_up) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name_node }} does not follow the leader; EVENTS says why."
      - alert: UnderstudyNoNameNode
        expr: (max(understudy_raft_leader) or vector(0)) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No name node leads: none is there, or they have no majority."

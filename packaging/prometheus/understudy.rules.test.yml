# promtool test rules packaging/prometheus/understudy.rules.test.yml
rule_files: [understudy.rules.yml]
evaluation_interval: 15s
tests:
  - name: all is well
    interval: 15s
    input_series:
      - {series: 'understudy_raft_leader{instance="nm"}', values: '1x240'}
      - {series: 'understudy_pair_serving{pair="ss1"}', values: '1x240'}
      - {series: 'understudy_pair_oldest_at_risk_seconds{pair="ss1"}', values: '0 0.5 2 0x240'}
      - {series: 'understudy_pair_lost_files{pair="ss1"}', values: '0x240'}
      - {series: 'understudy_member_up{server="ss1"}', values: '1x240'}
      - {series: 'understudy_member_in_sync{server="ss1"}', values: '1x240'}
      - {series: 'understudy_member_damaged_records{server="ss1"}', values: '0x240'}
      - {series: 'understudy_member_certificate_expiry_timestamp_seconds{server="ss1"}', values: '1000000x240'}
      - {series: 'understudy_disk_free_bytes{instance="ss1"}', values: '50x240'}
      - {series: 'understudy_disk_size_bytes{instance="ss1"}', values: '100x240'}
      - {series: 'understudy_disk_reserve_bytes{instance="ss1"}', values: '5x240'}
      - {series: 'understudy_disk_reserve_wanted_bytes{instance="ss1"}', values: '5x240'}
    alert_rule_test:
      - {eval_time: 45m, alertname: UnderstudyAtRisk}
      - {eval_time: 45m, alertname: UnderstudyHalfDown}
      - {eval_time: 45m, alertname: UnderstudyNotServing}
      - {eval_time: 45m, alertname: UnderstudyNotInSync}
      - {eval_time: 45m, alertname: UnderstudyDiskFilling}
      - {eval_time: 45m, alertname: UnderstudyDamage}
      - {eval_time: 45m, alertname: UnderstudyLoss}
      - {eval_time: 45m, alertname: UnderstudyCertificateEnds}
      - {eval_time: 45m, alertname: UnderstudyNoNameNode}

  - name: a half is down, and what it lacks grows old
    interval: 15s
    input_series:
      - {series: 'understudy_member_up{server="ss1"}', values: '1x3 0x60'}
      - {series: 'understudy_pair_oldest_at_risk_seconds{pair="ss1"}', values: '0x3 0+15x60'}
    alert_rule_test:
      - {eval_time: 1m, alertname: UnderstudyHalfDown}
      - eval_time: 3m
        alertname: UnderstudyHalfDown
        exp_alerts: [{exp_labels: {severity: warning, server: ss1}, exp_annotations: {summary: 'ss1 is down.'}}]
      - {eval_time: 5m, alertname: UnderstudyAtRisk}
      - eval_time: 7m
        alertname: UnderstudyAtRisk
        exp_alerts: [{exp_labels: {severity: warning, pair: ss1}, exp_annotations: {summary: 'What was written to pair ss1 has been on one machine only for 6m 0s.'}}]

  - name: a pair without a backup, and a damaged catalogue
    interval: 15s
    input_series:
      - {series: 'understudy_member_up{pair="ss1", server="ss1"}', values: '1x60'}
      - {series: 'understudy_member_up{pair="ss1", server="ss1_backup"}', values: '0x60'}
      - {series: 'understudy_member_up{pair="ss2", server="ss2"}', values: '1x60'}
      - {series: 'understudy_catalogue_damaged{instance="nm1"}', values: '0x60'}
      - {series: 'understudy_catalogue_damaged{instance="nm2"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: UnderstudyNoBackup}
      - eval_time: 6m
        alertname: UnderstudyNoBackup
        exp_alerts: [{exp_labels: {severity: warning, pair: ss2}, exp_annotations: {summary: 'Pair ss2 has one server only, so all its files are on one machine.'}}]
      - eval_time: 1m
        alertname: UnderstudyCatalogueDamage
        exp_alerts: [{exp_labels: {severity: critical, instance: nm2}, exp_annotations: {summary: 'The catalogue of the name node at nm2 is damaged, and it may not start again; see its log.'}}]

  - name: everything that can be wrong with a pair
    interval: 15s
    input_series:
      - {series: 'understudy_pair_serving{pair="ss1"}', values: '0x200'}
      - {series: 'understudy_pair_lost_files{pair="ss1"}', values: '3x200'}
      - {series: 'understudy_member_up{server="ss1"}', values: '1x200'}
      - {series: 'understudy_member_in_sync{server="ss1"}', values: '0x200'}
      - {series: 'understudy_member_damaged_records{server="ss1"}', values: '1x200'}
      - {series: 'understudy_member_certificate_expiry_timestamp_seconds{server="ss1"}', values: '90000x200'}
    alert_rule_test:
      - eval_time: 1m
        alertname: UnderstudyNotServing
        exp_alerts: [{exp_labels: {severity: critical, pair: ss1}, exp_annotations: {summary: 'Pair ss1 takes no writes.'}}]
      - eval_time: 1m
        alertname: UnderstudyLoss
        exp_alerts: [{exp_labels: {severity: critical, pair: ss1}, exp_annotations: {summary: 'The newest version of 3 files of pair ss1 was lost with a disk; EVENTS names them.'}}]
      - {eval_time: 20m, alertname: UnderstudyNotInSync}
      - eval_time: 31m
        alertname: UnderstudyNotInSync
        exp_alerts: [{exp_labels: {severity: warning, server: ss1}, exp_annotations: {summary: 'ss1 runs, and still lacks what its partner has.'}}]
      - eval_time: 6m
        alertname: UnderstudyDamage
        exp_alerts: [{exp_labels: {severity: warning, server: ss1}, exp_annotations: {summary: 'ss1 has damaged records that its partner could not repair; EVENTS names them.'}}]
      - eval_time: 1m
        alertname: UnderstudyCertificateEnds
        exp_alerts: [{exp_labels: {severity: warning, server: ss1}, exp_annotations: {summary: 'The certificate of ss1 ends in 1d 0h 59m 0s, and was not renewed.'}}]

  - name: the name node's own certificate ends
    interval: 15s
    input_series:
      - {series: 'understudy_certificate_expiry_timestamp_seconds{instance="nm"}', values: '90000x20'}
    alert_rule_test:
      - eval_time: 1m
        alertname: UnderstudyCertificateEnds
        exp_alerts: [{exp_labels: {severity: warning, instance: nm}, exp_annotations: {summary: 'The certificate of nm ends in 1d 0h 59m 0s, and was not renewed.'}}]

  - name: a disk fills up, and its reserve is drawn upon
    interval: 15s
    input_series:
      - {series: 'understudy_disk_free_bytes{instance="a"}', values: '9x60'}
      - {series: 'understudy_disk_size_bytes{instance="a"}', values: '100x60'}
      - {series: 'understudy_disk_out_of_inodes{instance="c"}', values: '1x60'}
      - {series: 'understudy_disk_reserve_bytes{instance="b"}', values: '3x60'}
      - {series: 'understudy_disk_reserve_wanted_bytes{instance="b"}', values: '5x60'}
      - {series: 'understudy_member_disk_reserve_bytes{instance="nm",server="ss1"}', values: '3x60'}
      - {series: 'understudy_member_disk_reserve_wanted_bytes{instance="nm",server="ss1"}', values: '5x60'}
    alert_rule_test:
      - eval_time: 6m
        alertname: UnderstudyDiskFilling
        exp_alerts:
          - {exp_labels: {severity: warning, instance: a}, exp_annotations: {summary: 'The disk under a is nearly full.'}}
          - {exp_labels: {severity: warning, instance: b}, exp_annotations: {summary: 'The disk under b is nearly full.'}}
          - {exp_labels: {severity: warning, instance: c}, exp_annotations: {summary: 'The disk under c is nearly full.'}}
          - {exp_labels: {severity: warning, instance: nm, server: ss1}, exp_annotations: {summary: 'The disk under ss1 is nearly full.'}}

  - name: no name node leads, or none answers at all
    interval: 15s
    input_series:
      - {series: 'understudy_raft_leader{instance="nm1"}', values: '0x20 1x20 _x60'}
      - {series: 'understudy_raft_leader{instance="nm2"}', values: '0x40 _x60'}
    alert_rule_test:
      - eval_time: 1m
        alertname: UnderstudyNoNameNode
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: {summary: 'No name node leads: none is there, or they have no majority.'}}]
      - {eval_time: 7m, alertname: UnderstudyNoNameNode}
      - eval_time: 20m
        alertname: UnderstudyNoNameNode
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: {summary: 'No name node leads: none is there, or they have no majority.'}}]

  - name: a name node is away, whoever leads
    interval: 15s
    input_series:
      - {series: 'understudy_name_node_up{instance="a",name_node="nm1"}', values: '1x12 stale'}
      - {series: 'understudy_name_node_up{instance="a",name_node="nm3"}', values: '0x12 stale'}
      - {series: 'understudy_name_node_up{instance="b",name_node="nm1"}', values: '_x13 1x20'}
      - {series: 'understudy_name_node_up{instance="b",name_node="nm3"}', values: '_x13 0x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: UnderstudyNameNodeAway}
      - eval_time: 6m
        alertname: UnderstudyNameNodeAway
        exp_alerts: [{exp_labels: {severity: warning, name_node: nm3}, exp_annotations: {summary: 'nm3 does not follow the leader; EVENTS says why.'}}]

  - name: a server's address leads nowhere
    interval: 15s
    input_series:
      - {series: 'understudy_member_unreachable{server="ss1"}', values: '1x30'}
      - {series: 'understudy_member_unreachable{server="ss1_backup"}', values: '0x30'}
    alert_rule_test:
      - eval_time: 6m
        alertname: UnderstudyUnreachable
        exp_alerts: [{exp_labels: {severity: warning, server: ss1}, exp_annotations: {summary: 'ss1 runs, but does not answer at the address that clients are given.'}}]

  - name: an audit trail loses lines for a while
    interval: 1m
    input_series:
      - {series: 'understudy_audit_failures_total{instance="a"}', values: '0 0 5x30'}
    alert_rule_test:
      - eval_time: 5m
        alertname: UnderstudyAuditTrail
        exp_alerts: [{exp_labels: {severity: warning, instance: a}, exp_annotations: {summary: 'The server at a cannot write its audit trail, and lines are lost.'}}]
      - {eval_time: 20m, alertname: UnderstudyAuditTrail}

# `promtool test rules`: the alerts that take days to fire. promtool evaluates all rules at each step, so the steps are long.
rule_files:
  - aeterna.yaml
evaluation_interval: 30m
tests:
  - name: AeternaUpkeepLate fires
    interval: 1m
    input_series:
      - series: 'code_search_last_upkeep_timestamp_seconds{instance="a"}'
        values: '60x2400'
    alert_rule_test:
      - eval_time: 38h
        alertname: AeternaUpkeepLate
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "A shard has had no upkeep for 36 hours"
              description: "Removed text is not erased, and lost files of cold storage may not be replaced."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternaupkeeplate
  - name: AeternaUpkeepLate does not fire
    interval: 1m
    input_series:
      - series: 'code_search_last_upkeep_timestamp_seconds{instance="a"}'
        values: '86400x2400'
    alert_rule_test:
      - eval_time: 38h
        alertname: AeternaUpkeepLate
  - name: AeternaBackupMissing fires
    interval: 1m
    input_series:
      - series: 'code_search_last_backup_timestamp_seconds{kind="database", instance="a"}'
        values: '0x2400'
      - series: 'code_search_last_backup_timestamp_seconds{kind="bucket", instance="a"}'
        values: '0x2400'
      - series: 'code_search_last_backup_timestamp_seconds{kind="bucket", instance="b"}'
        values: '86400x2400'
    alert_rule_test:
      - eval_time: 38h
        alertname: AeternaBackupMissing
        exp_alerts:
          - exp_labels:
              severity: critical
              kind: database
            exp_annotations:
              summary: "No backup of the database in the last 36 hours"
              description: "If it is lost now, what changed since the last backup may be lost for good."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternabackupmissing
  - name: AeternaBackupMissing does not fire
    interval: 1m
    input_series:
      - series: 'code_search_last_backup_timestamp_seconds{kind="database", instance="a"}'
        values: '86400x2400'
    alert_rule_test:
      - eval_time: 38h
        alertname: AeternaBackupMissing
  - name: AeternaDrillMissing fires
    interval: 1m
    input_series:
      - series: 'code_search_last_restore_drill_timestamp_seconds{instance="a"}'
        values: '60x12000'
      - series: 'code_search_last_restore_drill_timestamp_seconds{instance="b"}'
        values: '0x12000'
    alert_rule_test:
      - eval_time: 200h
        alertname: AeternaDrillMissing
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "No restore drill succeeded in the last 8 days"
              description: "The backups may be incomplete."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternadrillmissing
  - name: AeternaDrillMissing does not fire
    interval: 1m
    input_series:
      - series: 'code_search_last_restore_drill_timestamp_seconds{instance="a"}'
        values: '60x12000'
      - series: 'code_search_last_restore_drill_timestamp_seconds{instance="b"}'
        values: '0x12000'
    alert_rule_test:
      - eval_time: 190h
        alertname: AeternaDrillMissing

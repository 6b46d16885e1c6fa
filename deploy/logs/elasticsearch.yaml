# Fluent Bit: sends the log to Elasticsearch, or to another store that takes its bulk API, such as OpenSearch.
env:
  log_file: /var/log/aeterna/aeterna.log
  position: /var/log/aeterna/fluent-bit.db
  host: elasticsearch
  port: 9200
  path: ''

parsers:
  - name: aeterna
    format: json
    time_key: timestamp
    time_format: '%Y-%m-%dT%H:%M:%S.%LZ'

pipeline:
  inputs:
    - name: tail
      path: ${log_file}
      # Keeps the read position across restarts.
      db: ${position}
      read_from_head: true
      # In Kubernetes, log_file is /var/log/containers/*aeterna*.log, and this line is needed:
      # multiline.parser: cri
  filters:
    - name: parser
      match: '*'
      key_name: log
      parser: aeterna
      reserve_data: true
  outputs:
    - name: es
      match: '*'
      host: ${host}
      port: ${port}
      path: ${path}
      # An index for each day, such as aeterna-2026.12.31, with the time in @timestamp.
      logstash_format: true
      logstash_prefix: aeterna
      suppress_type_name: true

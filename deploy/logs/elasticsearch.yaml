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
      # By default, a line above 32 KB ends the reading of the file.
      buffer_max_size: 1M
      skip_long_lines: true
      # Reading pauses while this much waits for the store.
      mem_buf_limit: 16M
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
      # By default, lines are dropped after one retry, which is sooner than a store restarts.
      retry_limit: 20
      path: ${path}
      # An index for each day, such as aeterna-2026.12.31, with the time in @timestamp.
      logstash_format: true
      logstash_prefix: aeterna
      suppress_type_name: true
      # A retry must not store a line twice.
      generate_id: true

# Fluent Bit: sends the log to Loki, or to another store that takes its push API.
env:
  log_file: /var/log/aeterna/aeterna.log
  position: /var/log/aeterna/fluent-bit.db
  host: loki
  port: 3100
  # VictoriaLogs: /insert/loki/api/v1/push?_msg_field=message
  uri: /loki/api/v1/push

parsers:
  - name: aeterna
    format: json
    time_key: timestamp
    time_format: '%Y-%m-%dT%H:%M:%S.%LZ'
    time_keep: true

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
    - name: loki
      match: '*'
      host: ${host}
      port: ${port}
      # By default, lines are dropped after one retry, which is sooner than a store restarts.
      retry_limit: 20
      uri: ${uri}
      # Use only labels with few values, because every combination creates a stream.
      labels: job=aeterna, host=${HOSTNAME}, level=$level
      structured_metadata: request_id=$span['request_id'], trace_id=$span['trace_id']

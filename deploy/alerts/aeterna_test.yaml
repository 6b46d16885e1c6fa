# `promtool test rules`: each alert fires on its condition, and not otherwise.
rule_files:
  - aeterna.yaml
evaluation_interval: 1m
tests:
  - name: AeternaNodeDead fires
    interval: 1m
    input_series:
      - series: 'code_search_nodes{state="dead", instance="a"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeDead
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "Dead nodes in the search cluster: 1"
              description: "Other nodes own their shards now. Searches are complete, with less capacity."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternanodedead
  - name: AeternaNodeDead does not fire
    interval: 1m
    input_series:
      - series: 'code_search_nodes{state="dead", instance="a"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeDead
  - name: AeternaNoLeader fires
    interval: 1m
    input_series:
      - series: 'code_search_raft_has_leader{instance="a"}'
        values: '0x60'
      - series: 'code_search_raft_has_leader{instance="b"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNoLeader
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "The search cluster has no leader"
              description: "Shards of dead nodes stay unserved, and no node can be drained or removed."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternanoleader
  - name: AeternaNoLeader does not fire
    interval: 1m
    input_series:
      - series: 'code_search_raft_has_leader{instance="a"}'
        values: '0x60'
      - series: 'code_search_raft_has_leader{instance="b"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNoLeader
  - name: AeternaNodeImpaired fires
    interval: 1m
    input_series:
      - series: 'code_search_nodes_impaired{instance="a", reason="database"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeImpaired
        exp_alerts:
          - exp_labels:
              severity: warning
              reason: database
            exp_annotations:
              summary: "Nodes that have stepped aside (database): 1"
              description: "They run, but fail where other nodes succeed. The others serve their shards, with less capacity."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternanodeimpaired
  - name: AeternaNodeImpaired does not fire
    interval: 1m
    input_series:
      - series: 'code_search_nodes_impaired{instance="a", reason="database"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeImpaired
  - name: AeternaNodeUnreachable does not fire for a node that has stepped aside
    interval: 1m
    input_series:
      - series: 'code_search_nodes_unreachable{instance="a"}'
        values: '1x60'
      - series: 'code_search_nodes_impaired{instance="a", reason="incoming-calls"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeUnreachable
  - name: AeternaNodeUnreachable fires
    interval: 1m
    input_series:
      - series: 'code_search_nodes_unreachable{instance="a"}'
        values: '2x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeUnreachable
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "Live nodes that another node cannot call: 2"
              description: "Searches lack the shards of these nodes, and say so."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternanodeunreachable
  - name: AeternaNodeUnreachable does not fire
    interval: 1m
    input_series:
      - series: 'code_search_nodes_unreachable{instance="a"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaNodeUnreachable
  - name: AeternaCertificateExpires fires
    interval: 1m
    input_series:
      - series: 'code_search_certificate_left_ratio{instance="a", purpose="nodes"}'
        values: '0.05x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaCertificateExpires
        exp_alerts:
          - exp_labels:
              severity: critical
              instance: a
              purpose: nodes
            exp_annotations:
              summary: "The certificate of a for nodes has 5% of its time left"
              description: "It was not renewed. Once it has expired, nobody can connect."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternacertificateexpires
  - name: AeternaCertificateExpires does not fire
    interval: 1m
    input_series:
      - series: 'code_search_certificate_left_ratio{instance="a", purpose="nodes"}'
        values: '0.4x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaCertificateExpires
  - name: AeternaCopiesMissing fires
    interval: 1m
    input_series:
      - series: 'code_search_cluster_missing_copies{instance="a"}'
        values: '2x60'
    alert_rule_test:
      - eval_time: 35m
        alertname: AeternaCopiesMissing
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "Missing copies of shards: 2"
              description: "Stopping or losing another node may make searches incomplete."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternacopiesmissing
  - name: AeternaCopiesMissing does not fire
    interval: 1m
    input_series:
      - series: 'code_search_cluster_missing_copies{instance="a"}'
        values: '2x10 0x50'
    alert_rule_test:
      - eval_time: 35m
        alertname: AeternaCopiesMissing
  - name: AeternaMachineCritical fires
    interval: 1m
    input_series:
      - series: 'code_search_cluster_critical_machine{machine="worker-1", loss="majority", instance="a"}'
        values: '1x60'
      - series: 'code_search_cluster_critical_machine{machine="worker-1", loss="majority", instance="b"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 35m
        alertname: AeternaMachineCritical
        exp_alerts:
          - exp_labels:
              severity: warning
              machine: worker-1
              loss: majority
            exp_annotations:
              summary: "The search cluster depends on machine worker-1 for its majority"
              description: "It runs several nodes. Without a majority, changes stop; shards without a copy must be restored."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternamachinecritical
  - name: AeternaMachineCritical does not fire
    interval: 1m
    input_series:
      - series: 'code_search_cluster_critical_machine{machine="worker-1", loss="majority", instance="a"}'
        values: '1x10 stale'
    alert_rule_test:
      - eval_time: 35m
        alertname: AeternaMachineCritical
  - name: AeternaShardsNotServed fires
    interval: 1m
    input_series:
      - series: 'code_search_shards{state="unavailable", instance="a"}'
        values: '3x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaShardsNotServed
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "Shards without a running owner: 3"
              description: "These shards are not updated. Without a replica, searches lack their repositories, and say so."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternashardsnotserved
  - name: AeternaShardsNotServed does not fire
    interval: 1m
    input_series:
      - series: 'code_search_shards{state="unavailable", instance="a"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 5m
        alertname: AeternaShardsNotServed
  - name: AeternaSearchesIncomplete fires
    interval: 1m
    input_series:
      - series: 'code_search_searches_incomplete_total{reason="shardTimeout"}'
        values: '0+6x60'
      - series: 'code_search_searches_total{outcome="complete"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaSearchesIncomplete
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "10% of searches are incomplete"
              description: "They reached their time limit, or a node did not answer. Repositories that cannot be indexed are not counted."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternasearchesincomplete
  - name: AeternaSearchesIncomplete does not fire
    interval: 1m
    input_series:
      - series: 'code_search_searches_incomplete_total{reason="shardTimeout"}'
        values: '0+0x60'
      - series: 'code_search_searches_total{outcome="complete"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaSearchesIncomplete
  - name: AeternaSearchesSlow fires
    interval: 1m
    input_series:
      - series: 'code_search_search_duration_seconds_bucket{le="1"}'
        values: '0+0x60'
      - series: 'code_search_search_duration_seconds_bucket{le="2.5"}'
        values: '0+60x60'
      - series: 'code_search_search_duration_seconds_bucket{le="+Inf"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaSearchesSlow
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "One search in 20 takes more than 2.425s"
              description: "Most searches take milliseconds."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternasearchesslow
  - name: AeternaSearchesSlow does not fire
    interval: 1m
    input_series:
      - series: 'code_search_search_duration_seconds_bucket{le="1"}'
        values: '0+60x60'
      - series: 'code_search_search_duration_seconds_bucket{le="2.5"}'
        values: '0+60x60'
      - series: 'code_search_search_duration_seconds_bucket{le="+Inf"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaSearchesSlow
  - name: AeternaRequestsFail fires
    interval: 1m
    input_series:
      - series: 'code_search_http_requests_total{status="500"}'
        values: '0+6x60'
      - series: 'code_search_http_requests_total{status="200"}'
        values: '0+54x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaRequestsFail
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "10% of requests fail"
              description: "They are answered with a status of 500 or more."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternarequestsfail
  - name: AeternaRequestsFail does not fire
    interval: 1m
    input_series:
      - series: 'code_search_http_requests_total{status="500"}'
        values: '0+0x60'
      - series: 'code_search_http_requests_total{status="200"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaRequestsFail
  - name: AeternaRequestsRefused fires
    interval: 1m
    input_series:
      - series: 'code_search_http_requests_total{status="429"}'
        values: '0+6x60'
      - series: 'code_search_http_requests_total{status="200"}'
        values: '0+54x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaRequestsRefused
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "10% of requests are refused as too many"
              description: "Clients ask for more than their limits or the nodes allow."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternarequestsrefused
  - name: AeternaRequestsRefused does not fire
    interval: 1m
    input_series:
      - series: 'code_search_http_requests_total{status="429"}'
        values: '0+1x60'
      - series: 'code_search_http_requests_total{status="200"}'
        values: '0+60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaRequestsRefused
  - name: AeternaDiskNearlyFull fires
    interval: 1m
    input_series:
      - series: 'code_search_disk_used_ratio{instance="a"}'
        values: '0.95x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaDiskNearlyFull
        exp_alerts:
          - exp_labels:
              instance: a
              severity: warning
            exp_annotations:
              summary: "The disk of a is 95% full"
              description: "Above `cluster.disk_high_percent` a node gets no more shards; above `indexing.disk_critical_percent` indexing pauses."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternadisknearlyfull
  - name: AeternaDiskNearlyFull does not fire
    interval: 1m
    input_series:
      - series: 'code_search_disk_used_ratio{instance="a"}'
        values: '0.5x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaDiskNearlyFull
  - name: AeternaIndexingPaused fires
    interval: 1m
    input_series:
      - series: 'code_search_indexing_paused{instance="a"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaIndexingPaused
        exp_alerts:
          - exp_labels:
              instance: a
              severity: critical
            exp_annotations:
              summary: "Indexing pauses on a"
              description: "Its disk is full or nearly full. Searches go on, and find what was indexed before."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternaindexingpaused
  - name: AeternaIndexingPaused does not fire
    interval: 1m
    input_series:
      - series: 'code_search_indexing_paused{instance="a"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaIndexingPaused
  - name: AeternaRepositoriesFail fires
    interval: 1m
    input_series:
      - series: 'code_search_repositories{state="error", instance="a"}'
        values: '10x60'
      - series: 'code_search_repositories{state="ready", instance="a"}'
        values: '90x60'
    alert_rule_test:
      - eval_time: 50m
        alertname: AeternaRepositoriesFail
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "10% of the repositories cannot be fetched or indexed"
              description: "They are searched as they were when that worked last."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternarepositoriesfail
  - name: AeternaRepositoriesFail does not fire
    interval: 1m
    input_series:
      - series: 'code_search_repositories{state="error", instance="a"}'
        values: '1x60'
      - series: 'code_search_repositories{state="ready", instance="a"}'
        values: '99x60'
    alert_rule_test:
      - eval_time: 50m
        alertname: AeternaRepositoriesFail
  - name: AeternaForgePermissionsOutdated fires
    interval: 1m
    input_series:
      - series: 'code_search_forge_permissions_outdated{instance="a"}'
        values: '2x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaForgePermissionsOutdated
        exp_alerts:
          - exp_labels:
              severity: critical
            exp_annotations:
              summary: "Private repositories of 2 connected forges are hidden"
              description: "Their read permissions could not be refreshed from the forge in time. Only the administrator token finds them."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternaforgepermissionsoutdated
  - name: AeternaForgePermissionsOutdated does not fire
    interval: 1m
    input_series:
      - series: 'code_search_forge_permissions_outdated{instance="a"}'
        values: '0x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaForgePermissionsOutdated
  - name: AeternaColdStorageFails fires
    interval: 1m
    input_series:
      - series: 'code_search_cold_storage_operations_total{operation="write", outcome="failed"}'
        values: '0+1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaColdStorageFails
        exp_alerts:
          - exp_labels:
              operation: write
              severity: critical
            exp_annotations:
              summary: "Cold storage does not answer: write"
              description: "If a node is lost now, what it indexed since its last upload has to be indexed again."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternacoldstoragefails
  - name: AeternaColdStorageFails does not fire
    interval: 1m
    input_series:
      - series: 'code_search_cold_storage_operations_total{operation="write", outcome="failed"}'
        values: '7x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaColdStorageFails
  - name: AeternaUploadsLate fires
    interval: 1m
    input_series:
      - series: 'code_search_oldest_upload_seconds{instance="a"}'
        values: '1800x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaUploadsLate
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "Cold storage has lacked a change for 30m 0s"
              description: "If its node is lost, the change has to be indexed again."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternauploadslate
  - name: AeternaUploadsLate does not fire
    interval: 1m
    input_series:
      - series: 'code_search_oldest_upload_seconds{instance="a"}'
        values: '60x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaUploadsLate
  - name: AeternaLeaderChanges fires
    interval: 1m
    input_series:
      - series: 'code_search_raft_elections_total{instance="a"}'
        values: '0+1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaLeaderChanges
        exp_alerts:
          - exp_labels:
              severity: warning
            exp_annotations:
              summary: "Leaders elected in 15 minutes: 15"
              description: "Nodes do not hear from each other in time."
              runbook_url: https://github.com/aeterna/aeterna/blob/main/docs/runbooks.md#aeternaleaderchanges
  - name: AeternaLeaderChanges does not fire
    interval: 1m
    input_series:
      - series: 'code_search_raft_elections_total{instance="a"}'
        values: '1x60'
    alert_rule_test:
      - eval_time: 30m
        alertname: AeternaLeaderChanges

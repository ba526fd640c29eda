# For `promtool test rules`.
rule_files: [alerts.yaml]
tests:
  - name: a lost node raises one alert, and pods that wait raise another
    input_series:
      - { series: 'arcus_controller_leads{instance="k1"}', values: "1x10" }
      - { series: 'arcus_controller_leads{instance="k2"}', values: "0x10" }
      - { series: 'arcus_node_lost{instance="k1",node="k3"}', values: "0 1x9" }
      - { series: 'arcus_node_lost{instance="k2",node="k3"}', values: "0 1x9" }
      - { series: 'arcus_node_blocks_pods{instance="k1",node="k3"}', values: "0 1x9" }
      - { series: 'arcus_quorum_spare{instance="k1",group="storage-1"}', values: "1 0x9" }
      - { series: 'arcus_quorum_spare{instance="k1",group="control-plane"}', values: "0x10" }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 0m, exp_samples: [] }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="ArcusNodeLost"}', value: 1 }
          - { labels: '{alertname="ArcusPodsWaitForFence"}', value: 1 }
          - { labels: '{alertname="ArcusQuorumAtRisk"}', value: 1 }
  - name: a maintenance is no loss, but a second silent node is
    input_series:
      - { series: 'arcus_controller_leads{instance="k1"}', values: "1x20" }
      - { series: 'arcus_node_maintenance{instance="k1",node="k3"}', values: "1x20" }
      - { series: 'arcus_node_lost{instance="k1",node="k3"}', values: "0 1x19" }
      - { series: 'arcus_node_reports{instance="k1",node="k3"}', values: "1 0x19" }
      - { series: 'arcus_node_lost{instance="k1",node="k2"}', values: "0x9 1x10" }
      - { series: 'arcus_node_reports{instance="k1",node="k2"}', values: "1x9 0x10" }
      - { series: 'arcus_quorum_spare{instance="k1",group="storage-1"}', values: "1 0x19" }
    promql_expr_test:
      - expr: 'count by (alertname, node) (ALERTS)'
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="ArcusNodeInMaintenance",node="k3"}', value: 1 }]
      - expr: 'count by (alertname, node) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="ArcusNodeInMaintenance",node="k3"}', value: 1 }
          - { labels: '{alertname="ArcusNodeLost",node="k2"}', value: 1 }
          - { labels: '{alertname="ArcusQuorumAtRisk"}', value: 1 }
  - name: a damaged disk raises one alert until it is repaired
    input_series:
      - { series: 'arcus_controller_leads{instance="k1"}', values: "1x10" }
      - { series: 'arcus_volume_failed{instance="k1",claim="shop/db",node="k3",cause="damaged"}', values: "1x5 stale" }
      - { series: 'arcus_volume_failed{instance="k2",claim="shop/db",node="k3",cause="damaged"}', values: "1x5 stale" }
    promql_expr_test:
      - expr: 'count by (alertname, claim) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="ArcusVolumeFailed",claim="shop/db"}', value: 1 }]
      - { expr: 'count(ALERTS)', eval_time: 8m, exp_samples: [] }
  - name: a disk that is almost full raises an alert with the command
    input_series:
      - { series: 'arcus_controller_leads{instance="k1"}', values: "1x10" }
      - { series: 'arcus_volume_almost_full{instance="k1",claim="shop/db",unit="inodes"}', values: "1x10" }
    alert_rule_test:
      - eval_time: 4m
        alertname: ArcusVolumeAlmostFull
        exp_alerts:
          - exp_labels: { claim: shop/db, unit: inodes, severity: warning }
            exp_annotations:
              summary: >-
                the disk of shop/db has used 85 % of its inodes; enlarge it with
                `kubectl -n shop patch pvc db -p '{"spec":{"resources":{"requests":{"storage":"SIZE"}}}}'`
  - name: a storage that is almost full raises one alert
    input_series:
      - { series: 'arcus_controller_leads{instance="k1"}', values: "1x20" }
      - { series: 'arcus_storage_size_bytes{instance="k1"}', values: "100x20" }
      - { series: 'arcus_storage_free_bytes{instance="k1"}', values: "20x9 10x10" }
    promql_expr_test:
      - { expr: 'count(ALERTS)', eval_time: 8m, exp_samples: [] }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples: [{ labels: '{alertname="ArcusStorageAlmostFull"}', value: 1 }]
  - name: a backup is late only if no node has a recent one
    input_series:
      - { series: 'arcus_controller_leads{instance="k1"}', values: "1x30" }
      - { series: 'arcus_backup_time_seconds{instance="k1",kind="volumes"}', values: "0x30" }
      - { series: 'arcus_backup_time_seconds{instance="k2",kind="volumes"}', values: "0+60x30" }
      - { series: 'arcus_backup_time_seconds{instance="k1",kind="kubernetes"}', values: "0x30" }
      - { series: 'arcus_backup_late_seconds{instance="k1",kind="volumes"}', values: "600x30" }
      - { series: 'arcus_backup_late_seconds{instance="k1",kind="kubernetes"}', values: "600x30" }
      - { series: 'arcus_backup_run_succeeded{instance="k1"}', values: "0x30" }
      - { series: 'arcus_backup_check_succeeded{instance="k1"}', values: "0x30" }
    promql_expr_test:
      - expr: 'count by (alertname, kind) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="ArcusBackupLate",kind="kubernetes"}', value: 1 }
          - { labels: '{alertname="ArcusBackupFailed"}', value: 1 }
          - { labels: '{alertname="ArcusBackupDamaged"}', value: 1 }

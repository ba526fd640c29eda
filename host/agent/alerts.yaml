# Alert rules for Prometheus. Scrape port 9471 of the control planes, and port 9472 of all nodes.
# A fast failover hides the first failure from users. These rules show it to you before the second one.
groups:
  - name: arcus
    rules:
      - record: arcus:maintenance
        expr: max by (node) (arcus_node_maintenance and on (instance) arcus_controller_leads == 1) == 1
      - alert: ArcusNodeInMaintenance
        expr: arcus:maintenance
        labels: { severity: info }
        annotations: { summary: "{{ $labels.node }} is in maintenance; `arcus status` says whether a further node may fail" }
      - alert: ArcusNodeLost
        expr: arcus_node_lost == 1 and on (instance) arcus_controller_leads == 1 unless on (node) arcus:maintenance
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.node }} is lost; `arcus status` says what it waits for" }
      - alert: ArcusNodeFenced
        expr: arcus_node_fenced == 1 and on (instance) arcus_controller_leads == 1 unless on (node) arcus:maintenance
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.node }} is still fenced, and cannot use the storage" }
      - alert: ArcusPodsWaitForFence
        expr: arcus_node_blocks_pods == 1 and on (instance) arcus_controller_leads == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "pods of {{ $labels.node }} wait; if it is off, run `arcus node fence {{ $labels.node }}`" }
      - alert: ArcusQuorumAtRisk
        # Only for groups that once had a machine to spare, and not if all silent nodes are in maintenance.
        expr: >-
          max by (group) (arcus_quorum_spare) < 1 and max by (group) (max_over_time(arcus_quorum_spare[1d])) >= 1
          unless on () (arcus:maintenance unless on () (max by (node) (arcus_node_reports) == 0 unless on (node) arcus:maintenance))
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.group }} does not survive the loss of another machine" }
      - alert: ArcusNoController
        expr: absent(arcus_controller_leads == 1)
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "no controller leads, so there are no new volumes and no fast failover" }
      - alert: ArcusSharedDirectoryFails
        expr: arcus_shared_directory_works == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} cannot use the shared directory" }
      - alert: ArcusVolumeFailed
        expr: max by (claim, node, cause) (arcus_volume_failed and on (instance) arcus_controller_leads == 1) == 1
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "the volume of {{ $labels.claim }} is {{ $labels.cause }} on {{ $labels.node }}; `arcus verify` says why, and what to do" }
      - alert: ArcusVolumeAlmostFull
        expr: max by (claim, unit) (arcus_volume_almost_full and on (instance) arcus_controller_leads == 1) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: >-
            the disk of {{ $labels.claim }} has used 85 % of its {{ $labels.unit }}; enlarge it with
            `kubectl -n {{ reReplaceAll "/" " patch pvc " $labels.claim }} -p '{"spec":{"resources":{"requests":{"storage":"SIZE"}}}}'`
      - alert: ArcusStorageAlmostFull
        expr: min(arcus_storage_free_bytes / arcus_storage_size_bytes) < 0.15
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "the storage has less than 15 % free; `arcus verify` names the largest claims" }
      - alert: ArcusStorageDown
        expr: arcus_storage_serves == 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "a part of the storage on {{ $labels.instance }} serves no client" }
      - alert: ArcusHealingStuck
        # Files that are being written count for a moment, too.
        expr: arcus_storage_files_to_heal > 0 unless on () arcus:maintenance
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "files on {{ $labels.instance }} have lacked a copy for 30 minutes" }
      - alert: ArcusBackupLate
        # Any node can have saved the last one.
        expr: time() - max by (kind) (arcus_backup_time_seconds) > max by (kind) (arcus_backup_late_seconds)
        for: 10m
        labels: { severity: critical }
        annotations: { summary: "there is no recent, complete backup of {{ $labels.kind }}; `arcus verify` says why" }
      - alert: ArcusBackupFailed
        expr: arcus_backup_run_succeeded == 0
        labels: { severity: warning }
        annotations: { summary: "the last backup on {{ $labels.instance }} has failed; see `journalctl -u arcus-backup`" }
      - alert: ArcusBackupDamaged
        expr: arcus_backup_check_succeeded == 0
        labels: { severity: critical }
        annotations: { summary: "the repository of the backups has failed its check on {{ $labels.instance }}" }

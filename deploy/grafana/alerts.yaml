# Alert rules for Prometheus (rule_files). Each alert needs action by a person. Most of them mean
# that clients cannot write or read. alerts_test.yaml tests them: promtool test rules alerts_test.yaml
groups:
  - name: weir
    rules:
      - alert: WeirBrokerDown
        expr: up{job="weir"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Prometheus cannot read the metrics of this broker. Its partitions have other leaders if they have other replicas.
      - alert: WeirNotReady
        expr: weir_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "clients cannot produce to {{ $labels.instance }}"
          description: The page /readyz of the broker says why.
      - alert: WeirNoController
        expr: sum by (job) (weir_controller_active) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: the cluster has no active controller
          description: More than half of the controllers must run. Until then, lost leaders are not replaced and topics cannot change.
      - alert: WeirPartitionsOffline
        expr: weir_cluster_partitions_offline > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: Clients can neither write nor read them. Start the brokers that have their replicas.
      - alert: WeirWritesRefused
        expr: sum by (job) (weir_partitions_under_min_isr) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions refuse writes with acks=all"
          description: Fewer replicas are in sync than min.insync.replicas demands.
      - alert: WeirRecordsAtRisk
        expr: increase(weir_cluster_unclean_elections_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: a partition has a leader that was not in sync
          description: Records that were acknowledged may be lost. Find out what happened before the old leader starts again.
      - alert: WeirLogDirOffline
        expr: weir_log_dir_online == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is offline"
          description: The disk has failed, or is so full that the broker cannot use it. The broker's log has the error.
      - alert: WeirDiskFull
        # The prediction alone resolves on a full disk, whose free space stays at the broker's reserve.
        expr: |
          weir_disk_full == 1
          or weir_log_dir_free_bytes / weir_log_dir_total_bytes < 0.02
          or weir_log_dir_free_bytes / weir_log_dir_total_bytes < 0.1
            and predict_linear(weir_log_dir_free_bytes[6h], 24 * 3600) < 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} on {{ $labels.instance }} is full, or will be within a day"
          description: Add space, or keep records for a shorter time (retention.ms, retention.bytes).
      - alert: WeirDiskHung
        expr: weir_disk_hung == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.dir }} on {{ $labels.instance }} is hung"
          description: Writes do not return. Other replicas have taken over where they could. Check the device.
      - alert: WeirReplicasDamaged
        expr: weir_damaged_replicas > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged replicas that it cannot repair"
          description: No intact copy was reachable. Start the brokers with the other replicas. The broker's log has the partitions and offsets.
      - alert: WeirDamageRepaired
        expr: increase(weir_repairs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged files"
          description: Its disk has returned wrong data. Check the device, and replace it if this repeats.
      - alert: WeirScrubOverdue
        expr: weir_scrub_age_seconds > 21 * 24 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not verified all its files for three weeks"
          description: Damage in files that nobody reads stays unnoticed. Raise the scrub's rate limit, or run weir cluster scrub.
      - alert: WeirCertificateExpiring
        expr: weir_certificate_expiry_timestamp_seconds - time() < 30 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "the certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within 30 days, or has expired"
          description: Replace the key store. With an expired certificate, new connections fail.
      - alert: WeirFollowerSlow
        expr: max by (job, follower) (quantile_over_time(0.5, weir_follower_lag_seconds[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "broker {{ $labels.follower }} follows its leaders slowly"
          description: It is still in sync, so producers with acks=all wait for it. Check its disk, network and CPU.
      - alert: WeirUnderReplicated
        expr: sum by (job) (weir_partitions_under_replicated) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have replicas that are not in sync"
          description: A broker is down, or cannot follow. The loss of another one can stop clients.

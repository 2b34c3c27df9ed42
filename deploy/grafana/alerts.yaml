# Alert rules for Prometheus (rule_files). Each alert requires operator action. Most of them mean
# that clients cannot produce or consume. alerts_test.yaml tests them: promtool test rules alerts_test.yaml
groups:
  - name: weir
    rules:
      - alert: WeirBrokerDown
        expr: up{job="weir"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: Prometheus cannot scrape this broker. Its partitions fail over to other replicas, if they have any.
      - alert: WeirNotReady
        expr: weir_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "clients cannot produce to {{ $labels.instance }}"
          description: The broker's /readyz endpoint returns the reason.
      - alert: WeirNoController
        expr: sum by (job) (weir_controller_active) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: the cluster has no active controller
          description: A majority of the controllers must be running. Until then, no leaders are elected and topics cannot be changed.
      - alert: WeirPartitionsOffline
        expr: weir_cluster_partitions_offline > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline"
          description: They have no leader, so clients can neither produce nor consume. Start the brokers that host their replicas.
      - alert: WeirWritesRefused
        expr: sum by (job) (weir_partitions_under_min_isr) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions reject writes with acks=all"
          description: Fewer replicas are in sync than min.insync.replicas requires.
      - alert: WeirRecordsAtRisk
        expr: increase(weir_cluster_unclean_elections_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: an unclean leader election took place
          description: The new leader was not in sync, so acknowledged records may be lost. Investigate before you restart the old leader.
      # The next two compare times, so they also fire if the first scrape follows the event. They resolve
      # after a day. The ranges keep them firing while nodes restart, or if the topic is deleted.
      - alert: WeirRecordsLost
        expr: time() - max by (job) (max_over_time(weir_cluster_last_loss_timestamp_seconds[1d])) < 24 * 3600
        labels: {severity: critical}
        annotations:
          summary: partitions have continued without their data
          description: A data directory was given up, so acknowledged records may be lost. weir doctor has the details. Keep the old volume.
      - alert: WeirAutomaticRecovery
        expr: time() - max by (job) (max_over_time(weir_cluster_last_automatic_recovery_timestamp_seconds[1d])) < 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: the cluster has recovered from a lost metadata quorum
          description: Voters returned without their data. Check the last changes of topics, configs, ACLs and users.
      - alert: WeirDataSetAside
        expr: weir_set_aside_bytes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value | humanize }}B of a cluster that it has left"
          description: No retention applies to it. weir doctor names the directories. Get the data back, or remove them.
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
          description: Add disk space, or reduce the retention (retention.ms, retention.bytes).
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
          description: Corruption in segments that are not read goes undetected. Raise the scrub's rate limit, or run weir cluster scrub.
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
          summary: "broker {{ $labels.follower }} has a high replication lag"
          description: It is still in sync, so producers with acks=all wait for it. Check its disk, network and CPU.
      - alert: WeirUnderReplicated
        expr: sum by (job) (weir_partitions_under_replicated) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
          description: A broker is offline or cannot keep up. Another failure can make these partitions unavailable.
      - alert: WeirRepairWaiting
        expr: max by (job, reason) (weir_cluster_repairs_waiting) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the repair of {{ $value }} partitions is waiting: {{ $labels.reason }}"
          description: Their replicas are not being rebuilt or moved. weir cluster status says what does not fit, or why automatic moves are paused.

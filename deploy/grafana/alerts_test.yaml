# Unit tests of alerts.yaml: promtool test rules alerts_test.yaml. Each alert fires and resolves.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a broker is down
    interval: 1m
    input_series:
      - {series: 'up{job="weir",instance="a"}', values: 1 0x4 1}
    alert_rule_test:
      - {eval_time: 2m, alertname: WeirBrokerDown, exp_alerts: []}
      - eval_time: 4m
        alertname: WeirBrokerDown
        exp_alerts: &brokerDown
          - exp_labels: {job: weir, instance: a, severity: critical}
            exp_annotations:
              summary: a does not respond
              description: Prometheus cannot scrape this broker. Its partitions fail over to other replicas, if they have any.
      - {eval_time: 6m, alertname: WeirBrokerDown, exp_alerts: []}
  - name: a broker is not ready
    interval: 1m
    input_series:
      - {series: 'weir_ready{job="weir",instance="a"}', values: 1 0x7 1}
    alert_rule_test:
      - {eval_time: 5m, alertname: WeirNotReady, exp_alerts: []}
      - eval_time: 7m
        alertname: WeirNotReady
        exp_alerts: &notReady
          - exp_labels: {job: weir, instance: a, severity: critical}
            exp_annotations:
              summary: clients cannot produce to a
              description: The broker's /readyz endpoint returns the reason.
      - {eval_time: 9m, alertname: WeirNotReady, exp_alerts: []}
  - name: the controller is lost
    interval: 1m
    input_series:
      - {series: 'weir_controller_active{job="weir",instance="a"}', values: 1 0x4}
      - {series: 'weir_controller_active{job="weir",instance="b"}', values: 0x4 1}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirNoController, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirNoController
        exp_alerts: &noController
          - exp_labels: {job: weir, severity: critical}
            exp_annotations:
              summary: the cluster has no active controller
              description: A majority of the controllers must be running. Until then, no leaders are elected and topics cannot be changed.
      - {eval_time: 5m, alertname: WeirNoController, exp_alerts: []}
  - name: partitions are offline
    interval: 1m
    input_series:
      - {series: 'weir_cluster_partitions_offline{job="weir",instance="a"}', values: 0 3x3 0}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirPartitionsOffline, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirPartitionsOffline
        exp_alerts: &partitionsOffline
          - exp_labels: {job: weir, instance: a, severity: critical}
            exp_annotations:
              summary: 3 partitions are offline
              description: They have no leader, so clients can neither produce nor consume. Start the brokers that host their replicas.
      - {eval_time: 5m, alertname: WeirPartitionsOffline, exp_alerts: []}
  - name: too few replicas are in sync
    interval: 1m
    input_series:
      - {series: 'weir_partitions_under_min_isr{job="weir",instance="a"}', values: 0 1x3 0}
      - {series: 'weir_partitions_under_min_isr{job="weir",instance="b"}', values: 0 2x3 0}
    alert_rule_test:
      - {eval_time: 2m, alertname: WeirWritesRefused, exp_alerts: []}
      - eval_time: 4m
        alertname: WeirWritesRefused
        exp_alerts: &writesRefused
          - exp_labels: {job: weir, severity: critical}
            exp_annotations:
              summary: 3 partitions reject writes with acks=all
              description: Fewer replicas are in sync than min.insync.replicas requires.
      - {eval_time: 5m, alertname: WeirWritesRefused, exp_alerts: []}
  - name: an unclean election
    interval: 1m
    input_series:
      - {series: 'weir_cluster_unclean_elections_total{job="weir",instance="a"}', values: 0 0 1x20}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirRecordsAtRisk, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirRecordsAtRisk
        exp_alerts: &recordsAtRisk
          - exp_labels: {job: weir, instance: a, severity: critical}
            exp_annotations:
              summary: an unclean leader election took place
              description: The new leader was not in sync, so acknowledged records may be lost. Investigate before you restart the old leader.
      - {eval_time: 15m, alertname: WeirRecordsAtRisk, exp_alerts: []}
  - name: a log directory fails
    interval: 1m
    input_series:
      - {series: 'weir_log_dir_online{job="weir",instance="a",dir="/d"}', values: 1 0x3 1}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirLogDirOffline, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirLogDirOffline
        exp_alerts: &logDirOffline
          - exp_labels: {job: weir, instance: a, dir: /d, severity: critical}
            exp_annotations:
              summary: /d on a is offline
              description: The disk has failed, or is so full that the broker cannot use it. The broker's log has the error.
      - {eval_time: 5m, alertname: WeirLogDirOffline, exp_alerts: []}
  - name: a disk fills, stays full for ten hours, and is cleared
    interval: 5m
    input_series:
      - {series: 'weir_log_dir_total_bytes{job="weir",instance="a",dir="/d"}', values: 100000x160}
      - {series: 'weir_log_dir_free_bytes{job="weir",instance="a",dir="/d"}', values: 12064-500x24 64x120 50000x12}
    alert_rule_test:
      - {eval_time: 15m, alertname: WeirDiskFull, exp_alerts: []}
      - eval_time: 1h
        alertname: WeirDiskFull
        exp_alerts: &diskFull
          - exp_labels: {job: weir, instance: a, dir: /d, severity: critical}
            exp_annotations:
              summary: /d on a is full, or will be within a day
              description: Add disk space, or reduce the retention (retention.ms, retention.bytes).
      - {eval_time: 8h, alertname: WeirDiskFull, exp_alerts: *diskFull}
      - {eval_time: 12h, alertname: WeirDiskFull, exp_alerts: *diskFull}
      - {eval_time: 12h30m, alertname: WeirDiskFull, exp_alerts: []}
  - name: a small disk is full although its reserve is 5 % of it
    interval: 1m
    input_series:
      - {series: 'weir_log_dir_total_bytes{job="weir",instance="a",dir="/d"}', values: 1000x40}
      - {series: 'weir_log_dir_free_bytes{job="weir",instance="a",dir="/d"}', values: 50x30 500x9}
      - {series: 'weir_disk_full{job="weir",instance="a",dir="/d"}', values: 1x30 0x9}
    alert_rule_test:
      - {eval_time: 30m, alertname: WeirDiskFull, exp_alerts: *diskFull}
      - {eval_time: 32m, alertname: WeirDiskFull, exp_alerts: []}
  - name: a disk is 95 % full and does not grow
    interval: 1m
    input_series:
      - {series: 'weir_log_dir_total_bytes{job="weir",instance="a",dir="/d"}', values: 1000x40}
      - {series: 'weir_log_dir_free_bytes{job="weir",instance="a",dir="/d"}', values: 50x40}
      - {series: 'weir_disk_full{job="weir",instance="a",dir="/d"}', values: 0x40}
    alert_rule_test:
      - {eval_time: 40m, alertname: WeirDiskFull, exp_alerts: []}
  - name: a disk hangs
    interval: 1m
    input_series:
      - {series: 'weir_disk_hung{job="weir",instance="a",dir="/d"}', values: 0 1x3 0}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirDiskHung, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirDiskHung
        exp_alerts: &diskHung
          - exp_labels: {job: weir, instance: a, dir: /d, severity: critical}
            exp_annotations:
              summary: the disk of /d on a is hung
              description: Writes do not return. Other replicas have taken over where they could. Check the device.
      - {eval_time: 5m, alertname: WeirDiskHung, exp_alerts: []}
  - name: damage is not repaired
    interval: 1m
    input_series:
      - {series: 'weir_damaged_replicas{job="weir",instance="a"}', values: 0 1x19 0}
    alert_rule_test:
      - {eval_time: 10m, alertname: WeirReplicasDamaged, exp_alerts: []}
      - eval_time: 18m
        alertname: WeirReplicasDamaged
        exp_alerts: &replicasDamaged
          - exp_labels: {job: weir, instance: a, severity: critical}
            exp_annotations:
              summary: a has damaged replicas that it cannot repair
              description: No intact copy was reachable. Start the brokers with the other replicas. The broker's log has the partitions and offsets.
      - {eval_time: 21m, alertname: WeirReplicasDamaged, exp_alerts: []}
  - name: a certificate has 30 days and 5 minutes left, and is replaced
    interval: 1m
    input_series:
      - {series: 'weir_certificate_expiry_timestamp_seconds{job="weir",instance="a",listener="SSL"}', values: 2592300x9 31536000}
    alert_rule_test:
      - {eval_time: 4m, alertname: WeirCertificateExpiring, exp_alerts: []}
      - eval_time: 6m
        alertname: WeirCertificateExpiring
        exp_alerts: &certificateExpiring
          - exp_labels: {job: weir, instance: a, listener: SSL, severity: warning}
            exp_annotations:
              summary: the certificate of SSL on a expires within 30 days, or has expired
              description: Replace the key store. With an expired certificate, new connections fail.
      - {eval_time: 10m, alertname: WeirCertificateExpiring, exp_alerts: []}
  - name: one follower is slow, and another has a single spike
    interval: 1m
    input_series:
      - {series: 'weir_follower_lag_seconds{job="weir",instance="a",follower="2"}', values: 0 3x19 0x10}
      - {series: 'weir_follower_lag_seconds{job="weir",instance="a",follower="3"}', values: 0 900 0x29}
    alert_rule_test:
      - {eval_time: 8m, alertname: WeirFollowerSlow, exp_alerts: []}
      - eval_time: 18m
        alertname: WeirFollowerSlow
        exp_alerts: &followerSlow
          - exp_labels: {job: weir, follower: "2", severity: warning}
            exp_annotations:
              summary: broker 2 has a high replication lag
              description: It is still in sync, so producers with acks=all wait for it. Check its disk, network and CPU.
      - {eval_time: 27m, alertname: WeirFollowerSlow, exp_alerts: []}
  - name: replicas stay out of sync
    interval: 1m
    input_series:
      - {series: 'weir_partitions_under_replicated{job="weir",instance="a"}', values: 0 4x34 0}
    alert_rule_test:
      - {eval_time: 29m, alertname: WeirUnderReplicated, exp_alerts: []}
      - eval_time: 33m
        alertname: WeirUnderReplicated
        exp_alerts: &underReplicated
          - exp_labels: {job: weir, severity: warning}
            exp_annotations:
              summary: 4 partitions are under-replicated
              description: A broker is offline or cannot keep up. Another failure can make these partitions unavailable.
      - {eval_time: 36m, alertname: WeirUnderReplicated, exp_alerts: []}
  - name: a segment is repaired
    interval: 1m
    input_series:
      - {series: 'weir_repairs_total{job="weir",instance="a"}', values: 0 0 1x70}
    alert_rule_test:
      - {eval_time: 1m, alertname: WeirDamageRepaired, exp_alerts: []}
      - eval_time: 3m
        alertname: WeirDamageRepaired
        exp_alerts: &damageRepaired
          - exp_labels: {job: weir, instance: a, severity: warning}
            exp_annotations:
              summary: a has repaired damaged files
              description: Its disk has returned wrong data. Check the device, and replace it if this repeats.
      - {eval_time: 65m, alertname: WeirDamageRepaired, exp_alerts: []}
  - name: the scrub is late, and then completes
    interval: 1m
    input_series:
      - {series: 'weir_scrub_age_seconds{job="weir",instance="a"}', values: 1814000+60x79 600000}
    alert_rule_test:
      - {eval_time: 30m, alertname: WeirScrubOverdue, exp_alerts: []}
      - eval_time: 75m
        alertname: WeirScrubOverdue
        exp_alerts: &scrubOverdue
          - exp_labels: {job: weir, instance: a, severity: warning}
            exp_annotations:
              summary: a has not verified all its files for three weeks
              description: Corruption in segments that are not read goes undetected. Raise the scrub's rate limit, or run weir cluster scrub.
      - {eval_time: 80m, alertname: WeirScrubOverdue, exp_alerts: []}
  - name: a repair pauses briefly, and then waits for disk space
    interval: 1m
    input_series:
      - {series: 'weir_cluster_repairs_waiting{job="weir",instance="a",reason="paused"}', values: 9x4 0x30}
      - {series: 'weir_cluster_repairs_waiting{job="weir",instance="a",reason="disk_space"}', values: 0x4 6x20 0x9}
    alert_rule_test:
      - {eval_time: 16m, alertname: WeirRepairWaiting, exp_alerts: []}
      - eval_time: 22m
        alertname: WeirRepairWaiting
        exp_alerts:
          - exp_labels: {job: weir, reason: disk_space, severity: warning}
            exp_annotations:
              summary: "the repair of 6 partitions is waiting: disk_space"
              description: Their replicas are not being rebuilt or moved. weir cluster status says what does not fit, or why automatic moves are paused.
      - {eval_time: 28m, alertname: WeirRepairWaiting, exp_alerts: []}
  - name: records are lost an hour before the first scrape, and their topic is deleted
    interval: 1m
    input_series:
      - {series: 'weir_cluster_last_loss_timestamp_seconds{job="weir",instance="a"}', values: _x61 60x10}
      - {series: 'weir_cluster_last_loss_timestamp_seconds{job="weir",instance="b"}', values: _x61 60x10}
    alert_rule_test:
      - eval_time: 62m
        alertname: WeirRecordsLost
        exp_alerts: &recordsLost
          - exp_labels: {job: weir, severity: critical}
            exp_annotations:
              summary: partitions have continued without their data
              description: A data directory was given up, so acknowledged records may be lost. weir doctor has the details. Keep the old volume.
      - {eval_time: 23h, alertname: WeirRecordsLost, exp_alerts: *recordsLost}
      - {eval_time: 24h2m, alertname: WeirRecordsLost, exp_alerts: []}
  - name: an automatic recovery precedes the first scrape, and stays in the metrics
    interval: 1m
    input_series:
      - {series: 'weir_cluster_last_automatic_recovery_timestamp_seconds{job="weir",instance="a"}', values: _x61 60x1500}
    alert_rule_test:
      - eval_time: 62m
        alertname: WeirAutomaticRecovery
        exp_alerts:
          - exp_labels: {job: weir, severity: warning}
            exp_annotations:
              summary: the cluster has recovered from a lost metadata quorum
              description: Voters returned without their data. Check the last changes of topics, configs, ACLs and users.
      - {eval_time: 24h2m, alertname: WeirAutomaticRecovery, exp_alerts: []}
  - name: set-aside data is removed
    interval: 1m
    input_series:
      - {series: 'weir_set_aside_bytes{job="weir",instance="a"}', values: 12000000x20 0x5}
    alert_rule_test:
      - eval_time: 16m
        alertname: WeirDataSetAside
        exp_alerts:
          - exp_labels: {job: weir, instance: a, severity: warning}
            exp_annotations:
              summary: a keeps 12MB of a cluster that it has left
              description: No retention applies to it. weir doctor names the directories. Get the data back, or remove them.
      - {eval_time: 22m, alertname: WeirDataSetAside, exp_alerts: []}

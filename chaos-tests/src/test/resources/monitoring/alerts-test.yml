# Tests for "promtool test rules". Each fault starts at minute 10 and is over by minute 50. Its alert must fire on
# time, and must resolve. An expression without exp_samples must return nothing.
rule_files:
  - ../../../../../examples/monitoring/alerts.yml
evaluation_interval: 1m
tests:
  - name: StardustNodeUnreachable
    interval: 1m
    input_series:
      - series: up{job="stardust",instance="a"}
        values: 1x9 0x39 1x39
    promql_expr_test:
      - {eval_time: 11m, expr: &NodeUnreachable 'ALERTS{alertname="StardustNodeUnreachable",alertstate="firing"}'}
      - eval_time: 12m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustNodeUnreachable",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - eval_time: 12m # It was the only node.
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustNoQuorum",alertstate="firing"})
        exp_samples: [{labels: '{severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *NodeUnreachable}

  - name: StardustNodeNotReady
    interval: 1m
    input_series:
      - series: stardust_node_state{job="stardust",instance="a",state="starting"}
        values: 0x9 1x39 0x39
      - series: stardust_node_state{job="stardust",instance="a",state="ready"}
        values: 1x9 0x39 1x39
    promql_expr_test:
      - {eval_time: 14m, expr: &NodeNotReady 'ALERTS{alertname="StardustNodeNotReady",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustNodeNotReady",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",state="starting",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *NodeNotReady}

  - name: StardustNoQuorum
    interval: 1m
    input_series:
      - series: stardust_node_state{job="stardust",instance="a",state="no_quorum"}
        values: 0x9 1x39 0x39
      - series: stardust_node_state{job="stardust",instance="a",state="ready"}
        values: 1x9 0x39 1x39
      - series: stardust_node_state{job="stardust",instance="b",state="no_quorum"}
        values: 1x89
      - series: stardust_node_state{job="stardust",instance="b",state="ready"}
        values: 0x89
    promql_expr_test:
      - {eval_time: 10m, expr: &NoQuorum 'ALERTS{alertname="StardustNoQuorum",alertstate="firing"}'}
      - eval_time: 11m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustNoQuorum",alertstate="firing"})
        exp_samples: [{labels: '{severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *NoQuorum}

  - name: StardustQuorumAtRisk
    interval: 1m
    input_series:
      - series: stardust_cluster_voters_alive{job="stardust",instance="a"}
        values: 4x9 3x39 4x39
      - series: stardust_raft_voters{job="stardust",instance="a"}
        values: 5x89
    promql_expr_test:
      - {eval_time: 19m, expr: &QuorumAtRisk 'ALERTS{alertname="StardustQuorumAtRisk",alertstate="firing"}'}
      - eval_time: 20m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustQuorumAtRisk",alertstate="firing"})
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *QuorumAtRisk}

  - name: StardustHostDead
    interval: 1m
    input_series:
      - series: stardust_cluster_host_dead{job="stardust",instance="a",host="c"}
        values: _x10 1x39 stale
      - series: stardust_cluster_host_dead{job="stardust",instance="b",host="c"}
        values: _x10 1x39 stale
    promql_expr_test:
      - {eval_time: 10m, expr: &HostDead 'ALERTS{alertname="StardustHostDead",alertstate="firing"}'}
      - eval_time: 11m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustHostDead",alertstate="firing"})
        exp_samples: [{labels: '{host="c",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *HostDead}

  - name: StardustLeaseLost
    interval: 1m
    input_series:
      - series: stardust_lease_losses_total{job="stardust",instance="a"}
        values: 0x9 1x79
    promql_expr_test:
      - {eval_time: 9m, expr: &LeaseLost 'ALERTS{alertname="StardustLeaseLost",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustLeaseLost",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *LeaseLost}

  - name: StardustFrequentElections
    interval: 1m
    input_series:
      - series: stardust_raft_term{job="stardust",instance="a"}
        values: 1x6 2 3 4 5x79
    promql_expr_test:
      - {eval_time: 9m, expr: &FrequentElections 'ALERTS{alertname="StardustFrequentElections",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustFrequentElections",alertstate="firing"})
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *FrequentElections}

  - name: StardustSlowCommits
    interval: 1m
    input_series:
      - series: stardust_raft_commit_duration_seconds_bucket{job="stardust",instance="a",outcome="success",le="1.0"}
        values: 0+20x9 180x39 200+20x39
      - series: stardust_raft_commit_duration_seconds_bucket{job="stardust",instance="a",outcome="success",le="2.5"}
        values: 0+20x89
      - series: stardust_raft_commit_duration_seconds_bucket{job="stardust",instance="a",outcome="success",le="+Inf"}
        values: 0+20x89
    promql_expr_test:
      - {eval_time: 19m, expr: &SlowCommits 'ALERTS{alertname="StardustSlowCommits",alertstate="firing"}'}
      - eval_time: 20m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustSlowCommits",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",outcome="success",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *SlowCommits}

  - name: StardustDiskLow
    interval: 1m
    input_series:
      - series: stardust_host_disk_free_bytes{job="stardust",instance="a"}
        values: 11x9 9x39 11x39
      - series: stardust_host_disk_bytes{job="stardust",instance="a"}
        values: 100x89
    promql_expr_test:
      - {eval_time: 19m, expr: &DiskLow 'ALERTS{alertname="StardustDiskLow",alertstate="firing"}'}
      - eval_time: 20m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustDiskLow",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *DiskLow}

  - name: StardustDiskFull
    interval: 1m
    input_series:
      - series: stardust_host_disk_full{job="stardust",instance="a"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 10m, expr: &DiskFull 'ALERTS{alertname="StardustDiskFull",alertstate="firing"}'}
      - eval_time: 11m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustDiskFull",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *DiskFull}

  - name: StardustFileSystemFull
    interval: 1m
    input_series:
      - series: stardust_file_system_used_ratio{job="stardust",instance="a",kind="volume",name="db"}
        values: 0.89x9 0.9x39 0.5x39
    promql_expr_test:
      - {eval_time: 14m, expr: &FileSystemFull 'ALERTS{alertname="StardustFileSystemFull",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustFileSystemFull",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",kind="volume",name="db",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *FileSystemFull}

  - name: StardustCollectionBlocked
    interval: 1m
    input_series:
      - series: stardust_cluster_host_blocks_collection{job="stardust",instance="a",host="c"}
        values: _x10 1x39 stale
    promql_expr_test:
      - {eval_time: 14m, expr: &CollectionBlocked 'ALERTS{alertname="StardustCollectionBlocked",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustCollectionBlocked",alertstate="firing"})
        exp_samples: [{labels: '{host="c",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *CollectionBlocked}

  - name: StardustMemoryLow
    interval: 1m
    input_series:
      - series: stardust_host_memory_reserved_bytes{job="stardust",instance="a"}
        values: 89x9 91x39 89x39
      - series: stardust_host_memory_bytes{job="stardust",instance="a"}
        values: 100x89
    promql_expr_test:
      - {eval_time: 24m, expr: &MemoryLow 'ALERTS{alertname="StardustMemoryLow",alertstate="firing"}'}
      - eval_time: 25m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustMemoryLow",alertstate="firing"})
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *MemoryLow}

  - name: StardustVmFailed
    interval: 1m
    input_series:
      - series: stardust_vms{job="stardust",instance="a",state="failed"}
        values: 0x9 1x39 0x39
      - series: stardust_vms{job="stardust",instance="a",state="running"}
        values: 3x89
    promql_expr_test:
      - {eval_time: 14m, expr: &VmFailed 'ALERTS{alertname="StardustVmFailed",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustVmFailed",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",state="failed",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *VmFailed}

  - name: StardustVmsFailRepeatedly
    interval: 1m
    input_series:
      - series: stardust_vm_failures_total{job="stardust",instance="a"}
        values: 0x4 1x4 5x79
    promql_expr_test:
      - {eval_time: 9m, expr: &VmsFailRepeatedly 'ALERTS{alertname="StardustVmsFailRepeatedly",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustVmsFailRepeatedly",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *VmsFailRepeatedly}

  - name: StardustVmUnhealthy
    interval: 1m
    input_series:
      - series: stardust_vms_unhealthy{job="stardust",instance="a"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 14m, expr: &VmUnhealthy 'ALERTS{alertname="StardustVmUnhealthy",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustVmUnhealthy",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *VmUnhealthy}

  - name: StardustDeploymentFailed
    interval: 1m
    input_series:
      - series: stardust_deployment_state{job="stardust",instance="a",deployment="shop",state="failed"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 11m, expr: &DeploymentFailed 'ALERTS{alertname="StardustDeploymentFailed",alertstate="firing"}'}
      - eval_time: 12m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustDeploymentFailed",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *DeploymentFailed}

  - name: StardustDeploymentDegraded
    interval: 1m
    input_series:
      - series: stardust_deployment_state{job="stardust",instance="a",deployment="shop",state="degraded"}
        values: 0x9 1x4 stale
      - series: stardust_deployment_state{job="stardust",instance="b",deployment="shop",state="failed"} # A new leader.
        values: _x15 1x34 0x39
    promql_expr_test:
      - {eval_time: 19m, expr: &DeploymentDegraded 'ALERTS{alertname="StardustDeploymentDegraded",alertstate="firing"}'}
      - eval_time: 20m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustDeploymentDegraded",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *DeploymentDegraded}

  - name: StardustDeploymentStuck
    interval: 1m
    input_series:
      - series: stardust_deployment_state{job="stardust",instance="a",deployment="shop",state="updating"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 39m, expr: &DeploymentStuck 'ALERTS{alertname="StardustDeploymentStuck",alertstate="firing"}'}
      - eval_time: 40m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustDeploymentStuck",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *DeploymentStuck}

  - name: StardustJobFailed
    interval: 1m
    input_series:
      - series: stardust_job_failed{job="stardust",instance="a",deployment="shop",service="backup"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 10m, expr: &JobFailed 'ALERTS{alertname="StardustJobFailed",alertstate="firing"}'}
      - eval_time: 11m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustJobFailed",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",service="backup",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *JobFailed}

  - name: StardustJobOverdue
    interval: 1m
    input_series:
      - series: stardust_job_overdue{job="stardust",instance="a",deployment="shop",service="backup"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 24m, expr: &JobOverdue 'ALERTS{alertname="StardustJobOverdue",alertstate="firing"}'}
      - eval_time: 25m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustJobOverdue",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",service="backup",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *JobOverdue}

  - name: StardustSingleCopies
    interval: 1m
    input_series:
      - series: stardust_replication_single_copy_chunks{job="stardust",instance="a"}
        values: 0x9 7x39 0x39
      - series: stardust_cluster_hosts{job="stardust",instance="a",state="alive"}
        values: 2x89
    promql_expr_test:
      - {eval_time: 39m, expr: &SingleCopies 'ALERTS{alertname="StardustSingleCopies",alertstate="firing"}'}
      - eval_time: 40m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustSingleCopies",alertstate="firing"})
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *SingleCopies}

  - name: StardustVolumeDegraded
    interval: 1m
    input_series:
      - series: stardust_cluster_replicated_disks{job="stardust",instance="a",state="degraded"}
        values: 0x9 2x39 0x39
      - series: stardust_cluster_replicated_disks{job="stardust",instance="a",state="syncing"}
        values: 1x89
    promql_expr_test:
      - {eval_time: 14m, expr: &VolumeDegraded 'ALERTS{alertname="StardustVolumeDegraded",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustVolumeDegraded",alertstate="firing"})
        exp_samples: [{labels: '{severity="warning",state="degraded"}', value: 1}]
      - {eval_time: 70m, expr: *VolumeDegraded}

  - name: StardustReplicationStalled
    interval: 1m
    input_series:
      - series: stardust_replication_stalled{job="stardust",instance="a"}
        values: 0x9 1x4 0 1x33 0x39
    promql_expr_test:
      - {eval_time: 24m, expr: &ReplicationStalled 'ALERTS{alertname="StardustReplicationStalled",alertstate="firing"}'}
      - eval_time: 25m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustReplicationStalled",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *ReplicationStalled}

  - name: StardustDamagedChunks
    interval: 1m
    input_series:
      - series: stardust_store_damaged_chunks_total{job="stardust",instance="a"}
        values: 0x9 1x79
    promql_expr_test:
      - {eval_time: 9m, expr: &DamagedChunks 'ALERTS{alertname="StardustDamagedChunks",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustDamagedChunks",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *DamagedChunks}

  - name: StardustDataLost
    interval: 1m
    input_series:
      - series: stardust_check_lost_objects{job="stardust",instance="a"}
        values: 0x9 2x39 0x39
      - series: stardust_check_lost_objects{job="stardust",instance="b"}
        values: 0x89
    promql_expr_test:
      - {eval_time: 9m, expr: &DataLost 'ALERTS{alertname="StardustDataLost",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate) (ALERTS{alertname="StardustDataLost",alertstate="firing"})
        exp_samples: [{labels: '{job="stardust",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *DataLost}

  - name: StardustCheckOverdue, except where background checks are off
    interval: 1m
    input_series:
      - series: stardust_check_age_seconds{job="stardust",instance="a"}
        values: 0+60x89 0x9
      - series: stardust_check_interval_seconds{job="stardust",instance="a"}
        values: 600x99
      - series: stardust_check_age_seconds{job="stardust-off",instance="b"}
        values: 0+60x99
      - series: stardust_check_interval_seconds{job="stardust-off",instance="b"}
        values: 0x99
    promql_expr_test:
      - {eval_time: 80m, expr: &CheckOverdue 'ALERTS{alertname="StardustCheckOverdue",alertstate="firing"}'}
      - eval_time: 81m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustCheckOverdue",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 90m, expr: *CheckOverdue}

  - name: StardustMigrationFailed
    interval: 1m
    input_series:
      - series: stardust_migration_duration_seconds_count{job="stardust",instance="a",outcome="failure"}
        values: 0x9 1x79
      - series: stardust_migration_duration_seconds_count{job="stardust",instance="a",outcome="success"}
        values: 0+1x89
    promql_expr_test:
      - {eval_time: 9m, expr: &MigrationFailed 'ALERTS{alertname="StardustMigrationFailed",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustMigrationFailed",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",outcome="failure",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *MigrationFailed}

  - name: StardustSnapshotFailed
    interval: 1m
    input_series:
      - series: stardust_snapshot_duration_seconds_count{job="stardust",instance="a",outcome="failure"}
        values: 0x9 1x79
      - series: stardust_snapshot_duration_seconds_count{job="stardust",instance="a",outcome="success"}
        values: 0+1x89
    promql_expr_test:
      - {eval_time: 9m, expr: &SnapshotFailed 'ALERTS{alertname="StardustSnapshotFailed",alertstate="firing"}'}
      - eval_time: 10m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustSnapshotFailed",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",outcome="failure",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *SnapshotFailed}

  - name: StardustBackupIncomplete
    interval: 1m
    input_series:
      - series: stardust_backup_incomplete{job="stardust",instance="a"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 24m, expr: &BackupIncomplete 'ALERTS{alertname="StardustBackupIncomplete",alertstate="firing"}'}
      - eval_time: 25m
        expr: sum without (alertname, alertstate) (ALERTS{alertname="StardustBackupIncomplete",alertstate="firing"})
        exp_samples: [{labels: '{job="stardust",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *BackupIncomplete}

  - name: StardustBackupTooOld
    interval: 1m
    input_series:
      - series: stardust_backup_age_seconds{job="hourly",instance="a"}
        values: 7000x9 7300x39 60x39
      - series: stardust_backup_interval_seconds{job="hourly",instance="a"}
        values: 3600x89
      - series: stardust_backup_age_seconds{job="manual",instance="a"}
        values: 170000x9 180000x39 60x39
      - series: stardust_backup_interval_seconds{job="manual",instance="a"}
        values: 0x89
      - series: stardust_backup_age_seconds{job="weekly",instance="a"}
        values: 600000x89
      - series: stardust_backup_interval_seconds{job="weekly",instance="a"}
        values: 604800x89
    promql_expr_test:
      - {eval_time: 24m, expr: &BackupTooOld 'ALERTS{alertname="StardustBackupTooOld",alertstate="firing"}'}
      - eval_time: 25m
        expr: sum without (alertname, alertstate) (ALERTS{alertname="StardustBackupTooOld",alertstate="firing"})
        exp_samples:
          - {labels: '{job="hourly",severity="critical"}', value: 1}
          - {labels: '{job="manual",severity="critical"}', value: 1}
      - {eval_time: 70m, expr: *BackupTooOld}

  - name: StardustCertificateProblem
    interval: 1m
    input_series:
      - series: stardust_ingress_certificate_problem{job="stardust",instance="a",deployment="shop",name="shop.test"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 24m, expr: &CertificateProblem 'ALERTS{alertname="StardustCertificateProblem",alertstate="firing"}'}
      - eval_time: 25m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustCertificateProblem",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",name="shop.test",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *CertificateProblem}

  - name: StardustCertificateExpiring
    interval: 1m
    input_series:
      - series: stardust_ingress_certificate_problem{job="stardust",instance="a",deployment="shop",name="shop.test"}
        values: 1x49 0x39
      - series: stardust_ingress_certificate_remaining_seconds{job="stardust",instance="a",deployment="shop",name="shop.test"}
        values: 300000x9 80000x79
    promql_expr_test:
      - {eval_time: 14m, expr: &CertificateExpiring 'ALERTS{alertname="StardustCertificateExpiring",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustCertificateExpiring",alertstate="firing"})
        exp_samples: [{labels: '{deployment="shop",name="shop.test",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *CertificateExpiring}

  - name: StardustIngressHostProblem
    interval: 1m
    input_series:
      - series: stardust_ingress_host_problem{job="stardust",instance="a",host="node-2"}
        values: 0x9 1x39 0x39
    promql_expr_test:
      - {eval_time: 14m, expr: &IngressHostProblem 'ALERTS{alertname="StardustIngressHostProblem",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustIngressHostProblem",alertstate="firing"})
        exp_samples: [{labels: '{host="node-2",severity="critical"}', value: 1}]
      - {eval_time: 70m, expr: *IngressHostProblem}

  - name: StardustApiErrors
    interval: 1m
    input_series:
      - series: stardust_api_requests_total{job="stardust",instance="a",status="500"}
        values: 0x9 10+10x39 400x39
      - series: stardust_api_requests_total{job="stardust",instance="a",status="404"}
        values: 0+10x89
    promql_expr_test:
      - {eval_time: 19m, expr: &ApiErrors 'ALERTS{alertname="StardustApiErrors",alertstate="firing"}'}
      - eval_time: 20m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustApiErrors",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *ApiErrors}

  - name: StardustCollectorFailing
    interval: 1m
    input_series:
      - series: stardust_collector_success{job="stardust",instance="a",collector="store"}
        values: 1x9 0x39 1x39
    promql_expr_test:
      - {eval_time: 14m, expr: &CollectorFailing 'ALERTS{alertname="StardustCollectorFailing",alertstate="firing"}'}
      - eval_time: 15m
        expr: sum without (alertname, alertstate, job) (ALERTS{alertname="StardustCollectorFailing",alertstate="firing"})
        exp_samples: [{labels: '{instance="a",collector="store",severity="warning"}', value: 1}]
      - {eval_time: 70m, expr: *CollectorFailing}

  - name: a healthy cluster of one host, and a target of another product that is down
    interval: 1m
    input_series:
      - series: up{instance="a",job="other"}
        values: 0x60
      - series: stardust_replication_single_copy_chunks{job="stardust",instance="a"}
        values: 9x60
      - series: stardust_cluster_hosts{job="stardust",instance="a",state="alive"}
        values: 1x60
      - series: stardust_raft_voters{job="stardust",instance="a"}
        values: 1x60
      - series: stardust_cluster_voters_alive{job="stardust",instance="a"}
        values: 1x60
    promql_expr_test:
      - {eval_time: 60m, expr: ALERTS}

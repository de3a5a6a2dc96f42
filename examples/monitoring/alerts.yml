# Prometheus alert rules for Stardust. The label "job" identifies a cluster. See docs/guides/monitoring.md.
groups:
  - name: stardust
    rules:
      - alert: StardustNodeUnreachable
        expr: up{job=~"stardust.*"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: "Run 'stardust doctor' on that host, and check the error on Prometheus's targets page."

      - alert: StardustNodeNotReady
        expr: stardust_node_state{state!="ready"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is not ready ({{ $labels.state }})"
          description: "Run 'stardust doctor' on that host."

      - alert: StardustNoQuorum
        expr: |
          max by (job) (stardust_node_state{state="ready"}) == 0
          and max by (job) (stardust_node_state{state=~"no_quorum|starting"}) == 1
          or max by (job) (up{job=~"stardust.*"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No node of {{ $labels.job }} has a quorum"
          description: "Start the nodes that are down. If they are permanently lost, run 'stardust cluster recover'."

      - alert: StardustQuorumAtRisk
        expr: max by (job) (stardust_cluster_voters_alive) == floor(max by (job) (stardust_raft_voters > 2) / 2) + 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} loses its quorum if another voter fails"
          description: "Start or replace the voters that 'stardust node ls' shows as down."

      - alert: StardustHostDead
        expr: max by (job, host) (stardust_cluster_host_dead) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Host {{ $labels.host }} is dead"
          description: "Start its node, or remove the host with 'stardust node rm {{ $labels.host }}'."

      - alert: StardustLeaseLost
        expr: increase(stardust_lease_losses_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} was declared dead while its node was running"
          description: "Check the network, the disk and the CPU load of that host."

      - alert: StardustFrequentElections
        expr: max by (job) (changes(stardust_raft_term[15m])) > 3
        labels:
          severity: warning
        annotations:
          summary: "The leader of {{ $labels.job }} changes frequently"
          description: "Check the network and the disks of the voters."

      - alert: StardustSlowCommits
        expr: histogram_quantile(0.9, rate(stardust_raft_commit_duration_seconds_bucket{outcome="success"}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Transactions of {{ $labels.instance }} take more than a second"
          description: "Slow commits put leases at risk. Check the network and the disks of the voters."

      - alert: StardustDiskLow
        expr: stardust_host_disk_free_bytes / stardust_host_disk_bytes < 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} is more than 90% full"
          description: "Free space, for example with 'stardust prune'."

      - alert: StardustDiskFull
        expr: stardust_host_disk_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "The host refuses new data, and its guests may block. Free space, for example with 'stardust prune'."

      - alert: StardustFileSystemFull
        expr: stardust_file_system_used_ratio >= 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} is at least 90% full"
          description: "Delete files in it, or enlarge it. 'stardust doctor' prints the command."

      - alert: StardustCollectionBlocked
        expr: max by (job, host) (stardust_cluster_host_blocks_collection) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Disk space is low, and garbage collection waits for {{ $labels.host }}"
          description: "Start its node, or if the host is permanently lost, run 'stardust node rm {{ $labels.host }}'."

      - alert: StardustMemoryLow
        expr: sum by (job) (stardust_host_memory_reserved_bytes) / sum by (job) (stardust_host_memory_bytes) > 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "VMs reserve more than 90% of the memory of {{ $labels.job }}"
          description: "A failover may find no capacity. Add a host or remove VMs."

      - alert: StardustVmFailed
        expr: stardust_vms{state="failed"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A VM on {{ $labels.instance }} has failed"
          description: "Find the VM and the reason with 'stardust ps'."

      - alert: StardustVmsFailRepeatedly
        expr: increase(stardust_vm_failures_total[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "VMs on {{ $labels.instance }} fail repeatedly"
          description: "Find the VMs and the reasons with 'stardust events'."

      - alert: StardustVmUnhealthy
        expr: stardust_vms_unhealthy > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A VM on {{ $labels.instance }} fails its health check"
          description: "Find the VM with 'stardust ps'."

      - alert: StardustDeploymentFailed
        expr: max by (job, deployment) (stardust_deployment_state{state="failed"}) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Deployment {{ $labels.deployment }} has failed"
          description: "Find the cause with 'stardust deployment status {{ $labels.deployment }}'."

      # It includes "failed", because a crash loop may alternate between the two states.
      - alert: StardustDeploymentDegraded
        expr: max by (job, deployment) (stardust_deployment_state{state=~"degraded|failed"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Deployment {{ $labels.deployment }} is degraded or has failed"
          description: "Find the cause with 'stardust deployment status {{ $labels.deployment }}'."

      - alert: StardustDeploymentStuck
        expr: max by (job, deployment) (stardust_deployment_state{state="updating"}) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Deployment {{ $labels.deployment }} has been updating for 30 minutes"
          description: "Find what it waits for with 'stardust deployment status {{ $labels.deployment }}'."

      - alert: StardustJobFailed
        expr: max by (job, deployment, service) (stardust_job_failed) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The scheduled job {{ $labels.service }} of {{ $labels.deployment }} has failed"
          description: "Find the cause with 'stardust deployment status {{ $labels.deployment }}', and in the job's log."

      - alert: StardustJobOverdue
        expr: max by (job, deployment, service) (stardust_job_overdue) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The scheduled job {{ $labels.service }} of {{ $labels.deployment }} has missed two runs"
          description: "It fails, hangs or cannot start. Find the reason with 'stardust events'."

      - alert: StardustSingleCopies
        expr: |
          sum by (job) (stardust_replication_single_copy_chunks) > 0
          and sum by (job) (max by (job, state) (stardust_cluster_hosts)) > 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Some chunks of {{ $labels.job }} have only one live copy"
          description: "Another host failure would lose data. Check the replication with 'stardust cluster status'."

      - alert: StardustVolumeDegraded
        expr: max by (job, state) (stardust_cluster_replicated_disks{state=~"degraded|unavailable"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Replicated volumes or disks of {{ $labels.job }} are {{ $labels.state }}"
          description: "Find the reason with 'stardust volume ls -o json', or with 'stardust explain VM' for a VM's own disks."

      - alert: StardustReplicationStalled
        expr: avg_over_time(stardust_replication_stalled[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot replicate its chunks"
          description: "Find the reason with 'stardust cluster status'."

      - alert: StardustDamagedChunks
        expr: increase(stardust_store_damaged_chunks_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found damaged chunks"
          description: "Run 'stardust cluster check' to repair them now. Check the disk and the memory of that host."

      - alert: StardustDataLost
        expr: max by (job) (stardust_check_lost_objects) > 0
        labels:
          severity: critical
        annotations:
          summary: "Some chunks of {{ $labels.job }} have no intact copy"
          description: "Run 'stardust cluster check' to list the affected images, snapshots, volumes and VMs."

      - alert: StardustCheckOverdue
        expr: stardust_check_age_seconds > 2 * (stardust_check_interval_seconds > 0)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has not checked its chunks for {{ $value | humanizeDuration }}"
          description: "Find the reason with 'stardust events'. If the check is too slow, raise the cluster setting scrub-rate."

      - alert: StardustMigrationFailed
        expr: increase(stardust_migration_duration_seconds_count{outcome="failure"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A migration from {{ $labels.instance }} failed or was cancelled"
          description: "Find the reason with 'stardust events'."

      - alert: StardustSnapshotFailed
        expr: increase(stardust_snapshot_duration_seconds_count{outcome="failure"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A snapshot that {{ $labels.instance }} coordinated has failed"
          description: "Find the reason with 'stardust events', or in the node's log for a scheduled snapshot."

      - alert: StardustBackupIncomplete
        expr: max by (job) (stardust_backup_incomplete) == 1
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "The latest backup of {{ $labels.job }} lacks data"
          description: "Find the missing binds or objects with 'stardust events' or 'stardust cluster restore --dry-run'."

      - alert: StardustBackupTooOld
        expr: |
          max by (job) (stardust_backup_age_seconds) > 2 * max by (job) (stardust_backup_interval_seconds > 0)
          or max by (job) (stardust_backup_age_seconds) > 2 * 86400 and max by (job) (stardust_backup_interval_seconds) == 0
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has had no complete backup for {{ $value | humanizeDuration }}"
          description: "Find the reason with 'stardust cluster backups schedule' or 'stardust events'."

      - alert: StardustCertificateProblem
        expr: max by (job, deployment, name) (stardust_ingress_certificate_problem) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.name }} cannot be obtained, or expires soon"
          description: "Find the reason with 'stardust ingress ls'."

      - alert: StardustCertificateExpiring
        expr: |
          min by (job, deployment, name) (stardust_ingress_certificate_remaining_seconds) < 3 * 86400
          and max by (job, deployment, name) (stardust_ingress_certificate_problem) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The certificate of {{ $labels.name }} has expired, or expires within three days"
          description: "Find the reason with 'stardust ingress ls'."

      - alert: StardustIngressHostProblem
        expr: max by (job, host) (stardust_ingress_host_problem) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The proxy on {{ $labels.host }} is not running, or serves old certificates"
          description: "Find the reason with 'stardust ingress ls'."

      - alert: StardustApiErrors
        expr: |
          sum by (job, instance) (rate(stardust_api_requests_total{status=~"5.."}[5m]))
          / sum by (job, instance) (rate(stardust_api_requests_total[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "More than 5% of the API requests to {{ $labels.instance }} fail"
          description: "Check the node's log."

      - alert: StardustCollectorFailing
        expr: stardust_collector_success == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot read its {{ $labels.collector }} metrics"
          description: "Alerts on these metrics cannot fire. Check the node's log and its disk."

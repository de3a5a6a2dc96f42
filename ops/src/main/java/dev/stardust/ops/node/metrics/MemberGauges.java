package dev.stardust.ops.node.metrics;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.chunk.store.StoreStats;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.ops.cluster.SingleCount;
import dev.stardust.ops.cluster.backup.BackupSchedule;
import dev.stardust.ops.host.Liveness;
import dev.stardust.ops.host.store.StoreChecks;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.ops.resource.Tiers;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.workload.volume.MirrorState;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.machine.dedup.FileSystemMeter;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.LowSpace;
import dev.stardust.vm.state.StateCache;
import java.util.Collection;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;

/** Reads the gauges of a cluster member from its memory. No method contacts another node. */
final class MemberGauges {
    private MemberGauges() {}

    static void raft(RaftKvStore raft, Liveness liveness, Samples out) {
        out.flag(
                "raft_is_leader",
                "Whether this node is the leader.",
                raft.leaderTerm().isPresent());
        out.flag(
                "raft_has_leader",
                "Whether this node knows a leader.",
                raft.leader().isPresent());
        out.add(
                "raft_term",
                "The term of the last applied transaction.",
                raft.now().term());
        out.add(
                "raft_applied_index",
                "The log index of the last applied transaction.",
                raft.now().index());
        out.add(
                "raft_voters",
                "The voters in the Raft configuration.",
                raft.voters().size());
        out.add(
                "lease_remaining_seconds",
                "The time until this host's lease expires.",
                liveness.leaseRemaining().toMillis() / 1e3);
    }

    static void cluster(
            StateCache stateCache, RaftKvStore kvStore, Liveness liveness, BucketTier bucketTier, Samples out) {
        if (liveness.isCutOff()) {
            return; // A stale view would contradict the nodes that have a quorum.
        }
        ClusterState clusterState = stateCache.now();
        for (HostState state : HostState.values()) {
            Set<String> hosts = clusterState.hosts().keySet().stream()
                    .filter(host -> clusterState.stateOf(host) == state)
                    .collect(Collectors.toSet());
            long vms = clusterState.placements().entrySet().stream()
                    .filter(vm -> clusterState.vms().containsKey(vm.getKey())
                            && hosts.contains(vm.getValue().host()))
                    .count();
            out.add("cluster_hosts", "The cluster's hosts.", hosts.size(), "state", state.label());
            out.add("cluster_vms", "The cluster's VMs, by the state of their host.", vms, "host_state", state.label());
            if (state == HostState.DEAD) {
                hosts.forEach(host -> out.add(
                        "cluster_host_dead",
                        "A host whose lease has expired.",
                        1,
                        "host",
                        clusterState.hostName(host)));
            }
        }
        long voters = kvStore.voters().stream()
                .filter(clusterState.living()::contains)
                .count();
        out.add("cluster_voters_alive", "The voters that hold a lease.", voters);
        out.add(
                "cluster_snapshots",
                "The cluster's VM snapshots.",
                clusterState.all(Kind.SNAPSHOTS).size());
        LowSpace.blockingHosts(clusterState)
                .forEach(host -> out.add(
                        "cluster_host_blocks_collection",
                        "A host that is down while low disk space needs a garbage collection.",
                        1,
                        "host",
                        host));
        replicatedDisks(clusterState, out);
        backups(bucketTier, clusterState, out);
        CertificateGauges.read(clusterState, System.currentTimeMillis(), out);
    }

    static void replicatedDisks(ClusterState clusterState, Samples out) {
        List<String> states = clusterState.all(Kind.MIRRORS).entrySet().stream()
                .map(mirror -> new MirrorState(clusterState, mirror.getKey(), mirror.getValue())
                        .state()
                        .state())
                .toList();
        for (String state : List.of("healthy", "syncing", "degraded", "single", "unavailable")) {
            out.add(
                    "cluster_replicated_disks",
                    "The replicated volumes and disks, by the state of their copies.",
                    Collections.frequency(states, state),
                    "state",
                    state);
        }
    }

    static void fileSystems(FileSystemMeter meter, Samples out) {
        for (FileSystemMeter.Use use : meter.measure()) {
            String[] labels = {"kind", use.kind(), "name", use.name()};
            out.add(
                    "file_system_size_bytes",
                    "The size of the file system of a volume or root disk.",
                    use.sizeBytes(),
                    labels);
            out.add(
                    "file_system_used_ratio",
                    "The used share of its blocks or of its inodes, whichever is higher.",
                    use.usedPercent() / 100.0,
                    labels);
        }
    }

    private static void backups(BucketTier bucketTier, ClusterState clusterState, Samples out) {
        Optional<BackupSchedule> schedule = BackupSchedule.in(clusterState);
        // A schedule that never succeeds must raise the alert too.
        Optional<Long> sinceMs = bucketTier
                .state()
                .latestBackup()
                .map(name -> BackupStore.timeOf(name).toEpochMilli())
                .or(() -> schedule.map(BackupSchedule::sinceMs));
        out.add(
                "backup_age_seconds",
                "The age of the latest complete backup in a bucket, or else of the schedule; NaN without either.",
                sinceMs.map(ms -> (System.currentTimeMillis() - ms) / 1e3).orElse(Double.NaN));
        out.flag(
                "backup_incomplete",
                "Whether the latest backup in a bucket lacks data.",
                bucketTier.state().isLatestBackupIncomplete());
        out.add(
                "backup_interval_seconds",
                "The interval of scheduled backups; 0 without a schedule.",
                schedule.map(scheduled -> scheduled.settings().everyS()).orElse(0));
    }

    static void host(Identity identity, StateCache stateCache, Samples out) {
        for (HostView host : HostView.of(stateCache.now())) {
            if (host.id().equals(identity.hostId())) {
                out.add("host_memory_bytes", "This host's memory for VMs.", (long) host.memoryMib() << 20);
                out.add("host_memory_reserved_bytes", "The memory that VMs reserve.", (long) host.usedMib() << 20);
                out.flag("host_drained", "Whether this host is drained.", host.drained());
                out.flag("host_disk_full", "Whether this host refuses new data.", host.diskFull());
            }
        }
    }

    static void vms(Identity identity, HostClient hostClient, Samples out) {
        vms(hostClient.look(identity.hostId()).toCompletableFuture().join().values(), out);
    }

    static void vms(Collection<VmView> vms, Samples out) {
        for (VmState state : EnumSet.complementOf(EnumSet.of(VmState.GONE))) {
            long count = vms.stream().filter(vm -> vm.in(state)).count();
            out.add("vms", "The VMs on this host.", count, "state", state.label());
        }
        long unhealthy = vms.stream()
                .filter(vm ->
                        vm.in(VmState.RUNNING) && "unhealthy".equals(vm.guest().health()))
                .count();
        out.add("vms_unhealthy", "The running VMs that fail their health check.", unhealthy);
    }

    static void memory(MemoryMeter.Sample sample, String shortage, Samples out) {
        out.add("host_memory_used_bytes", "The measured memory of VMs and their workers.", sample.usedBytes());
        out.flag("host_memory_pressure", "Whether this host is short of memory.", !shortage.isEmpty());
        Collection<VmMemory> vms = sample.vms().values();
        out.add(
                "vms_memory_private_bytes",
                "The private memory of this host's VMs.",
                vms.stream().mapToLong(VmMemory::privateBytes).sum());
        out.add(
                "vms_memory_shared_bytes",
                "The shared memory that VMs map, counted once per VM.",
                vms.stream().mapToLong(VmMemory::sharedBytes).sum());
    }

    static void store(
            Identity identity,
            StateCache stateCache,
            RaftKvStore kvStore,
            ChunkNode chunkNode,
            StoreChecks checks,
            Samples out) {
        StoreStats stats = chunkNode.store().stats();
        out.add("store_chunks", "The chunks on this host.", stats.chunks());
        out.add("store_raw_bytes", "The size of the chunks before compression.", stats.rawBytes());
        out.add("store_stored_bytes", "The size of the chunks on disk.", stats.storedBytes());
        replication(identity, stateCache, kvStore, chunkNode, stats.chunks(), out);
        ClusterState clusterState = stateCache.now();
        StoreChecks.Progress check = checks.progress();
        out.add(
                "check_age_seconds",
                "The time since the last complete check of this host's chunks.",
                (System.currentTimeMillis() - check.finishedMs()) / 1e3);
        out.add(
                "check_interval_seconds",
                "The interval of background checks; 0 if they are off.",
                ClusterSetting.SCRUB.isOn(clusterState) ? ClusterSetting.SCRUB_AFTER.ms(clusterState) / 1e3 : 0);
        out.add(
                "check_lost_objects",
                "The objects with lost chunks that this host's last check found.",
                check.lostObjects());
    }

    static void tiers(HostTiers hostTiers, Samples out) {
        for (Tiers.Tier tier : hostTiers.status()) {
            String[] labels = {"tier", tier.tier()};
            out.add("tier_used_bytes", "The bytes in a storage tier.", tier.usedBytes(), labels);
            out.add(
                    "tier_capacity_bytes",
                    "The size of a storage tier; 0 if it has none.",
                    tier.capacityBytes(),
                    labels);
            out.add("tier_queued_bytes", "The bytes that wait for their upload to a tier.", tier.queuedBytes(), labels);
            out.add("tier_hit_ratio", "A tier's share of this host's chunk reads.", tier.hitRate(), labels);
            out.flag(
                    "tier_healthy",
                    "1 if a storage tier reports no problem.",
                    tier.problem().isEmpty(),
                    labels);
        }
    }

    private static void replication(
            Identity identity,
            StateCache stateCache,
            RaftKvStore kvStore,
            ChunkNode chunkNode,
            long chunks,
            Samples out) {
        String self = identity.hostId();
        ClusterState clusterState = stateCache.now();
        CopyEntry due = CopyEntry.due(chunkNode.currentRing().snapshot(), clusterState);
        CopyEntry done = clusterState.find(Kind.COPIES, self).orElse(due);
        int percent = done.percentOf(due);
        out.add("replication_progress_ratio", "The progress of copying chunks to other hosts.", percent / 100.0);
        out.flag(
                "replication_stalled",
                "Whether the last replication pass failed.",
                !done.problem().isEmpty());
        OptionalLong single;
        if (clusterState.living().equals(Set.of(self))) {
            single = OptionalLong.of(chunks);
        } else {
            single = percent == 100 ? OptionalLong.of(0) : SingleCount.toldBy(self, kvStore.now(), due);
        }
        single.ifPresent(
                count -> out.add("replication_single_copy_chunks", "The chunks whose only live copy is here.", count));
    }
}

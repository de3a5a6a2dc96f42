package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.chunk.s3.BucketEntry;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.ops.cluster.TierService;
import dev.stardust.ops.host.tier.TierQueries;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.SecretCheck;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;

/** Finds out why this cluster could not restore a backup. It changes nothing. Methods block. */
public record RestoreChecks(
        StateCache stateCache,
        HostClient hostClient,
        ChunkNode chunkNode,
        BucketTier bucketTier,
        TierService tierService) {
    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final long MIB = 1 << 20;

    /**
     * Places the VMs in this order, and returns why each one that cannot run cannot, by name.
     *
     * @param requiredHost returns the name of the host that a VM must run on, or an empty string
     */
    Map<String, String> ofVms(ClusterState state, List<VmEntry> vms, Function<VmEntry, String> requiredHost) {
        List<Decision> decisions = Placer.place(
                HostView.of(state),
                vms.stream()
                        .map(vm -> PlacementRequest.of(state, vm, vm.spec().needs())
                                .bound(requiredHost.apply(vm), Set.of()))
                        .toList());
        Map<String, String> problems = new TreeMap<>();
        for (int i = 0; i < vms.size(); i++) {
            ResolvedSpec vm = vms.get(i).spec();
            if (decisions.get(i) instanceof Decision.Placed placed) {
                ofSecrets(state, vm, placed.hostId()).ifPresent(why -> problems.put(vm.name(), why));
            } else if (decisions.get(i) instanceof Decision.Refused refused) {
                problems.put(vm.name(), refused.message());
            }
        }
        return problems;
    }

    /** Returns why a host cannot pass a VM its secrets. A backup has only the paths of their files. */
    Optional<String> ofSecrets(ClusterState state, ResolvedSpec vm, String host) {
        if (vm.workload() == null || vm.workload().secrets().isEmpty()) {
            return Optional.empty();
        }
        String name = state.hostName(host);

        VmReply reply = hostClient
                .tell(
                        host,
                        vm.name(),
                        TIMEOUT,
                        replyTo -> new SecretCheck(vm.name(), vm.workload().secrets(), replyTo))
                .toCompletableFuture()
                .join();
        return reply.ok()
                ? Optional.empty()
                : Optional.of("host " + name + ": " + reply.message()
                        + ". A backup does not contain the files of secrets: copy them to the hosts");
    }

    /** Checks that the bucket has the backup's chunks, and that the hosts have space for them. */
    List<String> ofData(BackupStore store, BucketBackup backup) throws IOException {
        BackupStore.Survey survey = store.survey(backup);
        List<String> problems = new ArrayList<>();
        if (survey.lostChunks() > 0) {
            problems.add(survey.lostChunks()
                    + " chunks are missing or damaged in the bucket. Choose another backup with --backup");
        }
        if (bucketTier.all().stream().anyMatch(bucket -> bucket.role() == BucketEntry.Role.TIER)) {
            return problems; // The hosts evict what does not fit.
        }
        ClusterState state = stateCache.now();
        long freeBytes = 0;
        for (String host : state.living()) {
            TierQueries.Response tiers =
                    tierService.ask(state, host, null, List.of()).join();

            freeBytes += tiers.freeBytes();
        }
        long neededBytes = survey.bytes()
                * Math.min(
                        chunkNode.currentRing().snapshot().replication(),
                        state.living().size());
        if (neededBytes > freeBytes) {
            problems.add("the data needs " + neededBytes / MIB + " MiB with its replicas, but the hosts have "
                    + freeBytes / MIB + " MiB free. Free space, add a host, or set --l4-url");
        }
        return problems;
    }
}

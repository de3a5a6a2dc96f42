package dev.stardust.ops.workload.volume;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Volumes;
import dev.stardust.ops.resource.Volumes.Volume;
import dev.stardust.vm.host.VolumeRequest.Verb;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Makes a volume replicated or local, and sets how many hosts its flushes must reach. */
record VolumeDurability(StateCache stateCache, VolumeContents contents) {
    CompletionStage<?> update(String name, Volumes.Update request) {
        Integer minCopies = request.minCopies();
        if (request.durability() == null && minCopies == null) {
            throw new ClusterException(
                    ErrorCode.USAGE, "nothing to update: specify the durability or the minimum of copies");
        }
        if (minCopies != null && minCopies != 1 && minCopies != 2) {
            throw new ClusterException(ErrorCode.USAGE, "the minimum of copies must be 1 or 2, not " + minCopies);
        }
        boolean local = request.durability() != null && !VolumeService.isReplicated(request.durability());
        VolumeEntry before = stateCache.now().volumes().get(name);
        CompletionStage<Volume> recorded = stateCache.change("updating volume " + name, state -> {
            VolumeEntry volume = VolumeRules.find(state, name);
            boolean replicated = request.durability() == null
                    ? volume.replicated() != null || DiskReplicas.exists(state, name)
                    : !local;
            if (!replicated && minCopies != null) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "cannot set the minimum of copies: volume " + name
                                + " would be local. Add '--durability replicated'");
            }
            if (local) {
                requireNoReplicatingVm(state, name);
            }
            boolean allowsOne = replicated && (minCopies == null ? volume.minCopies() != null : minCopies == 1);
            return contents.put(state, name, volume.withDurability(replicated, allowsOne ? 1 : null));
        });
        // The entry goes first, because the host would otherwise replicate the volume again.
        return local
                ? recorded.thenCompose(done -> stateCache.current()).thenCompose(now -> dropCopies(now, name, before))
                : recorded;
    }

    private static void requireNoReplicatingVm(ClusterState state, String name) {
        List<String> users = state.usersOf(name).stream()
                .filter(vm -> state.vms().get(vm).spec().extras().volumes().stream()
                        .anyMatch(mount -> mount.name().equals(name) && mount.replicated() != null))
                .toList();
        if (!users.isEmpty()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot make volume " + name + " local: VM " + String.join(", ", users)
                            + " relies on its copies. Detach the volume with 'stardust device rm', or remove the VM");
        }
    }

    /** A volume that keeps its copies also keeps its settings. */
    private CompletionStage<Void> dropCopies(ClusterState state, String name, VolumeEntry before) {
        VolumeEntry volume = VolumeRules.find(state, name);
        if (!DiskReplicas.exists(state, name)) {
            return CompletableFuture.completedStage(null);
        }
        return CompletableFuture.completedStage(volume)
                .thenCompose(local -> contents.send(state, Verb.MAKE_LOCAL, name, local, local.origin()))
                .thenAccept(done -> done.reply().orThrow())
                .exceptionallyCompose(failure -> stateCache
                        .change("restoring volume " + name, now -> restore(now, name, before))
                        .thenCompose(restored -> CompletableFuture.failedStage(failure)));
    }

    private Change<Volume> restore(ClusterState state, String name, VolumeEntry before) {
        return before != null && DiskReplicas.exists(state, name)
                ? contents.put(
                        state,
                        name,
                        VolumeRules.find(state, name).withDurability(before.replicated() != null, before.minCopies()))
                : new Change<>(List.of(), List.of(), null);
    }
}

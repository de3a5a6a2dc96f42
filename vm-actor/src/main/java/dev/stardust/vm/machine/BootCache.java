package dev.stardust.vm.machine;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.StoredState;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Looks up, adds and evicts the cached boots in the cluster state. Each is stored under its {@link BootKey}.
 * Thread-safe.
 */
public final class BootCache {
    private static final Logger LOG = LoggerFactory.getLogger(BootCache.class);
    /** The limit for kernel boots, and separately for image boots. */
    private static final int MAX_ENTRIES = 64;

    private final StateCache stateCache;

    public BootCache(StateCache stateCache) {
        this.stateCache = stateCache;
    }

    /**
     * A guest that resumes a cached boot gets a new machine id and host keys. A moved or restored VM must keep those on
     * its disks.
     */
    public static boolean mayShareBoot(ClusterState state, String vm) {
        return state.find(Kind.VMS, vm).filter(entry -> entry.first() != null).isEmpty();
    }

    /** Returns the cached boot with that key, if there is one that may be used. Never fails. */
    public Optional<SnapshotEntry> find(String key) {
        try {
            ClusterState state = stateCache.now();
            return state.find(Kind.BOOTS, key);
        } catch (RuntimeException e) {
            LOG.info("cannot look up cached boots: {}", Causes.text(e));
            return Optional.empty();
        }
    }

    /** Returns whether the VM is removed when it exits (--rm). */
    public boolean isAutoRemoved(ResolvedSpec vm) {
        return stateCache
                .now()
                .find(Kind.VMS, vm.name())
                .filter(entry -> entry.passing() != null && entry.spec().isSameVm(vm))
                .isPresent();
    }

    /** Deletes a cached boot that a VM failed to resume from, so that other VMs do not try it. */
    public void evict(String key) {
        var unused = stateCache.change(
                "deleting a cached boot", state -> new Change<>(List.of(), List.of(Kind.BOOTS.delete(key)), null));
    }

    /** Adds a snapshot as the cached boot for a key, and evicts the oldest entries beyond the limit. */
    public CompletionStage<Void> add(String key, ResolvedSpec snapshot, long storedBytes, long pausedUs) {
        // A cached boot keeps only the part of the spec that its VMs share.
        ResolvedSpec shared = snapshot.bootAlone();
        SnapshotEntry entry = SnapshotEntry.builder()
                .spec(shared)
                .made(Instant.now().toString())
                .ownBytes(storedBytes)
                .pausedUs(pausedUs)
                .build();
        return stateCache.change("saving a cached boot", state -> {
            StoredState.requireReadable(shared.state(), state);
            List<Op> then = new ArrayList<>(List.of(Kind.BOOTS.put(key, entry)));
            Map<String, SnapshotEntry> all = new HashMap<>(state.all(Kind.BOOTS));
            all.keySet().removeIf(other -> other.equals(key) || isOfKernel(other) != isOfKernel(key));
            all.entrySet().stream()
                    .sorted(Comparator.comparing(boot -> boot.getValue().made()))
                    .limit(Math.max(0, all.size() + 1 - MAX_ENTRIES))
                    .forEach(old -> then.add(Kind.BOOTS.delete(old.getKey())));
            return new Change<>(List.of(state.unchanged(Kind.BOOTS, key)), then, null);
        });
    }

    private static boolean isOfKernel(String key) {
        return key.startsWith(StartSource.KERNEL_BOOT_PREFIX);
    }
}

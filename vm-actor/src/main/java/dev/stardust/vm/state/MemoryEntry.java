package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.StoredSave;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletionStage;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * The cluster's record of a VM's persistent memory, under the key {@code memories/NAME}. The VM's host creates the
 * entry at the first start.
 *
 * @param vmId the id of the VM
 * @param key the VM's key, wrapped by the cluster key with the id as its context
 * @param head the last known save; null before the first
 * @param formerHead the last known save on the VM's previous host, or null
 * @param replica the last save that was copied to other hosts, or null
 * @param next the content that replaces the regions at the next start, or null
 * @param approved identifies the boot configuration that may receive the regions; null without Secure Boot
 */
public record MemoryEntry(
        String vmId,
        String key,
        Head head,
        Head formerHead,
        StoredSave replica,
        StoredSave next,
        String approved,
        Map<String, Checkpoint> checkpoints) {
    /** The limit of the checkpoints that users create for one VM. */
    public static final int MAX_CHECKPOINTS = 32;

    /** A save in the data directory of a host. That host rejects any older save. */
    public record Head(String host, long sequence) {}

    /**
     * A named save.
     *
     * @param made the creation time, ISO 8601
     * @param reason why the save was rejected or withheld; null if a user created the checkpoint
     */
    public record Checkpoint(StoredSave save, String made, String reason) {}

    public MemoryEntry {
        checkpoints = Collections.unmodifiableMap(new TreeMap<>(checkpoints));
    }

    /** Returns the entry of that VM. The entry of an earlier VM with the same name does not count. */
    public static Optional<MemoryEntry> of(ClusterState state, ResolvedSpec vm) {
        return state.find(Kind.MEMORIES, vm.name()).filter(entry -> entry.vmId.equals(vm.id()));
    }

    /** Changes the entry of a VM. Fails with CONFLICT if the VM has none. */
    public static CompletionStage<MemoryEntry> update(
            StateCache stateCache, ResolvedSpec vm, UnaryOperator<MemoryEntry> change) {
        return stateCache.change("updating the persistent memory of VM " + vm.name(), state -> {
            MemoryEntry changed = change.apply(of(state, vm)
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.CONFLICT,
                            "VM " + vm.name() + " has not started with persistent memory yet. Run 'stardust start "
                                    + vm.name() + "'")));
            return new Change<>(
                    List.of(state.unchanged(Kind.MEMORIES, vm.name())),
                    List.of(Kind.MEMORIES.put(vm.name(), changed)),
                    changed);
        });
    }

    /** Returns the sequence number of the last known save, or 0. */
    public long sequence() {
        return head == null ? 0 : head.sequence();
    }

    /** Returns this entry after a save. A save that is not newer changes nothing. */
    public MemoryEntry saved(Head newer) {
        Head former = head == null || head.host().equals(newer.host()) ? formerHead : head;
        return newer.sequence() <= sequence()
                ? this
                : new MemoryEntry(vmId, key, newer, former, replica, next, approved, checkpoints);
    }

    public MemoryEntry withReplica(StoredSave other) {
        return new MemoryEntry(vmId, key, head, formerHead, other, next, approved, checkpoints);
    }

    public MemoryEntry withNext(StoredSave other) {
        return new MemoryEntry(vmId, key, head, formerHead, replica, other, approved, checkpoints);
    }

    public MemoryEntry withApproved(String other) {
        return new MemoryEntry(vmId, key, head, formerHead, replica, next, other, checkpoints);
    }

    /** Returns a copy with a checkpoint added, or removed if {@code checkpoint} is null. */
    public MemoryEntry withCheckpoint(String name, Checkpoint checkpoint) {
        Map<String, Checkpoint> all = new TreeMap<>(checkpoints);
        all.compute(name, (same, old) -> checkpoint);
        return new MemoryEntry(vmId, key, head, formerHead, replica, next, approved, all);
    }

    /** Returns all saves in the chunk store that this entry refers to. */
    Stream<StoredSave> stored() {
        return Stream.concat(
                        Stream.of(replica, next), checkpoints.values().stream().map(Checkpoint::save))
                .filter(Objects::nonNull);
    }
}

package dev.stardust.ops.workload.vm;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Memories;
import dev.stardust.vm.spec.EditDistance;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** The rules for naming, adding and choosing the checkpoints of one VM. */
record MemoryCheckpoints(String vm, Map<String, MemoryEntry.Checkpoint> byName) {
    private static final String PREFIX = "checkpoint-";

    static MemoryCheckpoints of(ClusterState state, ResolvedSpec vm) {
        return new MemoryCheckpoints(
                vm.name(),
                MemoryEntry.of(state, vm).map(MemoryEntry::checkpoints).orElse(Map.of()));
    }

    Stream<Memories.Checkpoint> oldestFirst() {
        return byName.entrySet().stream()
                .map(each -> new Memories.Checkpoint(
                        each.getKey(), each.getValue().made(), each.getValue().reason()))
                .sorted(Comparator.comparing(each -> Instant.parse(each.created())));
    }

    private Stream<String> createdByUsers() {
        return oldestFirst().filter(each -> each.reason() == null).map(Memories.Checkpoint::name);
    }

    String nextName() {
        return PREFIX
                + (1
                        + byName.keySet().stream()
                                .filter(name -> name.matches(PREFIX + "[0-9]{1,18}"))
                                .mapToLong(name -> Long.parseLong(name.substring(PREFIX.length())))
                                .max()
                                .orElse(0));
    }

    void requireAddable(String name) {
        Names.require("a checkpoint", name);
        if (name.matches("(rejected|withheld)-[0-9]+")) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "the name '" + name + "' is reserved for automatic checkpoints: choose another name");
        }
        if (byName.containsKey(name)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm + " already has a checkpoint " + name
                            + ": choose another name, or run 'stardust memory rm-checkpoint " + vm + " " + name + "'");
        }
        List<String> existing = createdByUsers().toList();
        if (existing.size() >= MemoryEntry.MAX_CHECKPOINTS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm + " has reached the limit of " + MemoryEntry.MAX_CHECKPOINTS
                            + " checkpoints: remove the oldest with 'stardust memory rm-checkpoint " + vm + " "
                            + existing.get(0) + "'");
        }
    }

    /** Returns the name of the newest checkpoint that a user created. */
    String newest() {
        return createdByUsers()
                .reduce((older, newer) -> newer)
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "VM " + vm
                                + (byName.isEmpty()
                                        ? " has no checkpoint: create one with 'stardust memory checkpoint "
                                        : " has only automatic checkpoints: name one from 'stardust memory checkpoints ")
                                + vm + "'"));
    }

    StoredSave require(String name) {
        MemoryEntry.Checkpoint checkpoint = byName.get(name);
        if (checkpoint == null) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "VM " + vm + " has no checkpoint " + Names.printable(name)
                            + ": list them with 'stardust memory checkpoints " + vm + "'"
                            + EditDistance.hint(name, byName.keySet()));
        }
        return checkpoint.save();
    }
}

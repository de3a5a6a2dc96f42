package dev.stardust.ops.workload.vm;

import dev.stardust.ops.resource.Memories;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.save.MemoryStatus;
import java.time.Instant;

/** Converts the state of a VM's persistent memory to API responses. */
final class MemoryViews {
    private MemoryViews() {}

    /** Returns null if the VM has no persistent memory. */
    static Memories.Settings settings(ResolvedSpec vm) {
        PersistentMemory memory = vm.extras().persistentMemory();
        return memory == null
                ? null
                : new Memories.Settings(
                        memory.sizeMib(),
                        memory.maxMib(),
                        memory.reserveMib(),
                        memory.replicated() ? "replicated" : "local",
                        memory.saveEveryS(),
                        memory.secureBoot());
    }

    static Memories.Status status(ClusterState state, ResolvedSpec vm, MemoryStatus status) {
        return new Memories.Status(
                vm.name(),
                settings(vm),
                ((long) vm.memoryMib() << 20) - status.balloonBytes(),
                status.persistentBytes(),
                status.reservedBytes(),
                status.usedBytes(),
                status.balloonBytes(),
                status.regions().size(),
                status.restored(),
                printable(status.reason()),
                status.savedAtMs() == 0
                        ? null
                        : Instant.ofEpochMilli(status.savedAtMs()).toString(),
                status.savedBytes(),
                status.shutdownBytes(),
                printable(status.problem()),
                MemoryEntry.of(state, vm).map(MemoryViews::pending).orElse(null));
    }

    private static String pending(MemoryEntry entry) {
        StoredSave next = entry.next();
        if (next == null) {
            return null;
        }
        if (!next.exists()) {
            return "empty regions";
        }
        return entry.checkpoints().entrySet().stream()
                .filter(each -> next.manifest().equals(each.getValue().save().manifest()))
                .map(each -> "checkpoint " + each.getKey())
                .findFirst()
                .orElse("a stored save");
    }

    static Memories.Region[] regions(MemoryStatus status) {
        return status.regions().stream()
                .map(region -> new Memories.Region(
                        printable(region.label()),
                        region.sizeBytes(),
                        String.format("%04o", region.mode()),
                        region.uid(),
                        region.gid(),
                        Instant.ofEpochMilli(region.modifiedMs()).toString()))
                .toArray(Memories.Region[]::new);
    }

    /** Replaces the characters with which a guest could control a terminal or reorder its text. */
    static String printable(String text) {
        return text.replaceAll("[\\p{C}\\p{Zl}\\p{Zp}]", "?");
    }
}

package dev.stardust.vm.memory.persistent;

import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.worker.save.BootState;

/** Where the regions of a VM that boots on a host come from. */
sealed interface SaveSource {
    /** The save file on that host. */
    record Local() implements SaveSource {}

    /** A save in the chunk store. It is {@code outdated} if newer saves stayed on a failed host. */
    record Stored(StoredSave save, boolean outdated) implements SaveSource {
        Stored(StoredSave save) {
            this(save, false);
        }
    }

    record Empty(BootState state) implements SaveSource {}

    /** Chooses the source. {@code hasFile} tells whether the host has a save file. */
    static SaveSource of(MemoryEntry entry, StoredSave ofSpec, String host, boolean hasFile) {
        if (entry.next() != null || entry.head() == null) {
            StoredSave save = entry.next() != null ? entry.next() : ofSpec;
            return save != null && save.exists() ? new Stored(save) : new Empty(BootState.EMPTY);
        }
        if (hasFile) {
            return new Local();
        }
        if (entry.head().host().equals(host)) {
            return new Empty(new BootState(BootState.Kind.REJECTED, "the save file is missing"));
        }
        // The VM has failed over, or was moved while it was stopped.
        if (ofSpec != null
                && ofSpec.exists()
                && !MemoryHost.UNVERIFIED.equals(ofSpec.approved())
                && (entry.replica() == null || ofSpec.sequence() >= entry.sequence())) {
            return new Stored(ofSpec, ofSpec.sequence() < entry.sequence());
        }
        return entry.replica() != null
                ? new Stored(entry.replica())
                : new Empty(
                        new BootState(
                                BootState.Kind.LOST,
                                "the regions stayed on the VM's previous host. With 'durability: replicated' they survive a failover"));
    }
}

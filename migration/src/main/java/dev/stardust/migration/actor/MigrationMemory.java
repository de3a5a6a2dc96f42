package dev.stardust.migration.actor;

import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.migration.page.PageEncoder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Reserves the memory that outgoing migrations need besides that of their VMs. It comes from the part of the machine's
 * memory that neither VMs nor the memory tier get by default. Thread-safe.
 */
final class MigrationMemory {
    private static final int MACHINE_DIVISOR = 16;

    /** The buffers of the stages, and the streams. */
    private static final long FIXED_BYTES = 64 << 20;

    private final long limitBytes;
    private final Map<String, Long> reserved = new HashMap<>();

    MigrationMemory(long machineMib) {
        limitBytes = (machineMib << 20) / MACHINE_DIVISOR;
    }

    static MigrationMemory ofThisMachine() {
        try {
            return new MigrationMemory(HostFacts.HERE.memoryMib());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static long needBytes(int guestMib) {
        return FIXED_BYTES + PageEncoder.memoryBytes(((long) guestMib << 20) >> DirtyBitmap.PAGE_SHIFT);
    }

    /**
     * Reserves the memory for a VM until it is no longer migrating, or returns false. One migration is always admitted,
     * because it may be what relieves the host.
     */
    synchronized boolean reserve(String vm, int guestMib, Predicate<String> isMigrating) {
        reserved.keySet().removeIf(other -> other.equals(vm) || !isMigrating.test(other));
        long usedBytes = reserved.values().stream().mapToLong(Long::longValue).sum();
        if (!reserved.isEmpty() && usedBytes + needBytes(guestMib) > limitBytes) {
            return false;
        }
        reserved.put(vm, needBytes(guestMib));
        return true;
    }
}

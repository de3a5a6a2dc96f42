package dev.stardust.hypervisor.memory;

import java.io.IOException;
import java.util.List;

/**
 * The host memory usage of a process, read from proc(5). Shared pages are divided among the processes that map them
 * (proportional set size, PSS), so values can be summed over processes. The kernel scans every page for this, which
 * takes a few milliseconds per GiB.
 *
 * @param guestBytes memory used for the RAM of any guest
 * @param otherBytes all other memory
 */
public record ProcessMemory(long guestBytes, long otherBytes) {
    /** Zero usage. */
    public static final ProcessMemory NONE = new ProcessMemory(0, 0);

    /** The suffix of the memory files of bases. */
    private static final String BASE = ".mem";

    /** Measures a process. This process needs permission to inspect it. */
    public static ProcessMemory of(long pid) throws IOException {
        long[] bytes = new long[2];
        for (Mapping mapping : Mapping.of(Long.toString(pid))) {
            bytes[isGuest(mapping) ? 0 : 1] += mapping.proportional();
        }
        return new ProcessMemory(bytes[0], bytes[1]);
    }

    /** Measures a process, or returns {@link #NONE} if it has exited or forbids inspection, as passt does. */
    public static ProcessMemory orNone(long pid) {
        try {
            return of(pid);
        } catch (IOException e) {
            return NONE;
        }
    }

    /** Measures this process in one scan, but counts the RAM of only one guest. */
    public static ProcessMemory ofSelf(GuestMemory guest) throws IOException {
        long[] bytes = new long[2];
        List<MemoryBlock> blocks = guest.blocks();
        for (Mapping mapping : Mapping.of("self")) {
            long begin = mapping.begin();
            long share = mapping.proportional();
            bytes[1] += isGuest(mapping) ? 0 : share;
            for (MemoryBlock block : blocks) {
                bytes[0] += begin >= block.address() && begin < block.address() + block.sizeBytes() ? share : 0;
            }
        }
        return new ProcessMemory(bytes[0], bytes[1]);
    }

    public ProcessMemory plus(ProcessMemory other) {
        return new ProcessMemory(guestBytes + other.guestBytes, otherBytes + other.otherBytes);
    }

    private static boolean isGuest(Mapping mapping) {
        String name = mapping.name();
        if (mapping.readOnlyShared()) {
            return false;
        }
        return mapping.isGuestFile()
                || name.endsWith(BASE)
                || name.endsWith(BASE + ".arriving")
                || name.endsWith(BASE + " (deleted)");
    }
}

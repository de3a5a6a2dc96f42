package dev.stardust.vm.spec;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;

/**
 * The persistent memory of a VM: memory in addition to its RAM, whose content survives a reboot.
 *
 * @param sizeMib the part that is always available to regions
 * @param maxMib the limit of all regions together
 * @param reserveMib the memory that the host sets aside for growth. The balloon adds to it
 * @param replicated whether each save is copied to other hosts
 * @param saveEveryS the interval of the periodic saves
 * @param secureBoot whether only a verified kernel receives the regions
 * @param content the regions that a clone, a restore or a reset starts with; otherwise null
 */
@RunsIn(BOTH)
public record PersistentMemory(
        int sizeMib,
        int maxMib,
        int reserveMib,
        boolean replicated,
        int saveEveryS,
        boolean secureBoot,
        StoredSave content) {
    public static final int MAX_MIB = 256 << 10;
    public static final int MAX_SAVE_INTERVAL_S = 24 * 3600;

    public PersistentMemory {
        if (sizeMib < 1
                || maxMib < sizeMib
                || maxMib > MAX_MIB
                || reserveMib < 0
                || reserveMib > maxMib - sizeMib
                || saveEveryS < 1
                || saveEveryS > MAX_SAVE_INTERVAL_S) {
            throw new IllegalArgumentException("the sizes or the save interval of the persistent memory are invalid");
        }
    }

    /** Returns the host memory that placement sets aside. */
    public int costMib() {
        return sizeMib + reserveMib;
    }

    /** Returns a copy with other content, which may be null. */
    public PersistentMemory withContent(StoredSave other) {
        return new PersistentMemory(sizeMib, maxMib, reserveMib, replicated, saveEveryS, secureBoot, other);
    }

    /** Returns a copy with a larger limit. */
    public PersistentMemory withMax(int largerMib) {
        return new PersistentMemory(sizeMib, largerMib, reserveMib, replicated, saveEveryS, secureBoot, content);
    }
}

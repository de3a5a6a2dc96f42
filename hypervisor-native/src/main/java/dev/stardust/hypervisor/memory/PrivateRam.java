package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.UnsafeApi;

/**
 * Guest RAM in private anonymous memory. KSM merges no pages of a memory file, so such RAM is converted before its
 * guest runs. Other processes can no longer map it afterwards.
 */
public final class PrivateRam implements Backing {
    private final MemoryBlock ram;

    /** Is empty, but stays open for a QEMU that still has to open it. */
    private final Backing file;

    private PrivateRam(MemoryBlock ram) {
        this.ram = ram;
        file = ram.backing;
    }

    /** Moves RAM out of its memory file, if it has one. Nothing may access the RAM meanwhile. */
    public static void convert(GuestMemory memory) {
        MemoryBlock ram = memory.blocks().get(0);
        int fd = ram.file();
        if (fd < 0) {
            return;
        }
        DirtyBitmap loaded = DirtyBitmap.forBytes(ram.sizeBytes());
        ram.addTouched(loaded);
        try (MappedMemory before = MappedMemory.readOnly(fd, ram.sizeBytes())) {
            ram.mapping.overlayAnonymous(GuestMemory.GUARD_BYTES, ram.sizeBytes());
            loaded.forEachRun((first, count) -> UnsafeApi.copyMemory(
                    before.address() + (first << DirtyBitmap.PAGE_SHIFT),
                    ram.address() + (first << DirtyBitmap.PAGE_SHIFT),
                    count << DirtyBitmap.PAGE_SHIFT));
        }
        ram.backing.release(0, ram.sizeBytes());
        ram.backing = new PrivateRam(ram);
    }

    /** Converts the RAM, and lets KSM merge its pages. */
    public static void allowMerging(GuestMemory memory) {
        convert(memory);
        memory.blocks().get(0).mapping.allowMerging(GuestMemory.GUARD_BYTES, memory.sizeBytes());
    }

    @Override
    public boolean discard(long at, long length) {
        ram.mapping.drop(GuestMemory.GUARD_BYTES + at, length);
        return true;
    }

    @Override
    public void addTouched(DirtyBitmap into) {
        TouchedPages.ofPrivateMapping(ram.address(), ram.sizeBytes(), into);
    }

    @Override
    public void close() {
        file.close();
    }
}

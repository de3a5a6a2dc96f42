package dev.stardust.hypervisor.boot;

import java.util.Optional;

/** A kernel with a parsed Multiboot 1 or 2 header that requires no unsupported feature. */
sealed interface MultibootKernel permits Multiboot1, Multiboot2 {
    /**
     * Chooses the image's load address.
     *
     * @param ram the free RAM, which is not modified
     * @throws BootException if no allowed range is free
     */
    MultibootImage place(FreeRam ram);

    /** Returns the magic value passed in EAX. */
    long magic();

    /**
     * Returns the boot information structure.
     *
     * @param at the structure's guest-physical address, which does not affect its length
     * @throws BootException if the kernel requires information that {@code info} lacks
     */
    byte[] information(MultibootInfo info, long at);

    /** Whether a file has a header of either version. */
    static boolean matches(BootFile file) {
        return Multiboot2Header.offset(file) >= 0 || Multiboot1.offset(file) >= 0;
    }

    /**
     * Reads a kernel's Multiboot header, preferring version 2. Returns empty if there is none.
     *
     * @throws BootException if the kernel cannot be loaded or requires an unsupported feature
     */
    static Optional<MultibootKernel> find(BootFile file) {
        Optional<Multiboot2> second = Multiboot2.find(file);
        return second.isPresent()
                ? second.map(kernel -> kernel)
                : Multiboot1.find(file).map(kernel -> kernel);
    }
}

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
     * The information structure.
     *
     * @param at the guest-physical address where it will be; its length does not depend on it
     * @throws BootException if the kernel demands something that {@code info} does not have
     */
    byte[] information(MultibootInfo info, long at);

    /** Whether a file has a header of either version. */
    static boolean matches(BootFile file) {
        return Multiboot2Header.offset(file) >= 0 || Multiboot1.offset(file) >= 0;
    }

    /**
     * Reads the header of a kernel, that of version 2 if it has both; none if it has neither.
     *
     * @throws BootException if the kernel cannot be loaded, or demands what there is not
     */
    static Optional<MultibootKernel> find(BootFile file) {
        Optional<Multiboot2> second = Multiboot2.find(file);
        return second.isPresent()
                ? second.map(kernel -> kernel)
                : Multiboot1.find(file).map(kernel -> kernel);
    }
}

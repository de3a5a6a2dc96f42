package dev.stardust.hypervisor.memory;

/**
 * The host storage behind a guest's RAM: a memory file, or a copy-on-write mapping of a base. All ranges are
 * page-aligned byte offsets within RAM.
 */
interface Backing extends AutoCloseable {
    /**
     * Returns pages to the host. They read as zeros until they are written again.
     *
     * @return whether the pages were freed; if false, nothing has changed
     */
    boolean discard(long at, long length);

    /** Returns pages to the host unconditionally. Afterwards they read as zeros or as the base's content. */
    default void release(long at, long length) {
        var unused = discard(at, length);
    }

    /** See {@link GuestMemory#addTouched}. */
    void addTouched(DirtyBitmap into);

    /** Returns a path through which other processes of this user can open the memory, or null. */
    default String path() {
        return null;
    }

    /** See {@link GuestMemory#file}. */
    default int file() {
        return -1;
    }

    /** Releases all resources except the mapping. */
    @Override
    void close();
}

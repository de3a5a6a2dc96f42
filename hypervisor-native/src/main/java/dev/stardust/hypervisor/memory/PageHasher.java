package dev.stardust.hypervisor.memory;

/**
 * Hashes pages in batches. It must resist collisions, since a page with a known hash is not compared byte by byte.
 */
@FunctionalInterface
public interface PageHasher {
    /** The size of a hash in bytes. */
    int HASH_BYTES = 32;

    /** Writes {@code pages} hashes of 32 bytes each, one after the other, to {@code hashes}. */
    void hash(long address, int pages, long hashes);

    /** Returns an equal hasher that may run beside this one. A stateless hasher returns itself. */
    default PageHasher forAnotherThread() {
        return this;
    }
}

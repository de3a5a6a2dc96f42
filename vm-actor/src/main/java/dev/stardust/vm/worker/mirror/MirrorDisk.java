package dev.stardust.vm.worker.mirror;

import java.io.IOException;
import java.util.BitSet;

/** One copy of a replicated disk, with its dirty regions. Only {@link #sync} and {@link #markFailed} may run beside the other methods. */
public interface MirrorDisk {
    RegionLayout layout();

    long sizeBytes();

    /** Identifies the content that the copy had before its first write. */
    String origin() throws IOException;

    /** Returns the regions that may differ from the {@link #origin}. */
    BitSet writtenRegions();

    byte[] read(long offset, int length) throws IOException;

    /** Returns {@link RegionLayout#DIGEST_BYTES} for each piece of a region. */
    byte[] digests(int region) throws IOException;

    void write(long offset, byte[] data) throws IOException;

    /** Like {@link #write}, but takes no space for blocks that are equal already or contain only zeros. */
    void repair(long offset, byte[] data) throws IOException;

    void zero(long offset, long length) throws IOException;

    /**
     * Makes the content durable.
     *
     * @throws dev.stardust.chunk.store.DiskFullException if a later call may succeed; after any other failure, the
     *     copy may have lost writes
     */
    void sync() throws IOException;

    /** Marks the copy after a failed sync, in case its node never gets the report. Only a power cut may lose the mark. */
    void markFailed() throws IOException;

    BitSet loadDirty() throws IOException;

    /** Durably replaces the dirty regions. After a crash, each bit has its old or its new value. */
    void storeDirty(BitSet regions) throws IOException;
}

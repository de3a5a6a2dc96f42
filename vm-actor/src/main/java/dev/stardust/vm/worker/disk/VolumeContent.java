package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.tier.memory.MappedChunks;
import dev.stardust.chunk.volume.DiskOrigin;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.DiskContent;
import dev.stardust.hypervisor.virtio.blk.DiskExtent;
import dev.stardust.vm.worker.protocol.MissedExtents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Provides the chunks of a worker's disk to the disk sharing extension. */
final class VolumeContent implements DiskContent {
    private static final long PREFETCH_INTERVAL_MS = 50;
    private static final long MAP_INTERVAL_MS = 1;

    /** If the node provides no file for this long, because it is down or short of memory, the guest gets a copy. */
    private static final long NODE_TIMEOUT_NS = TimeUnit.SECONDS.toNanos(10);

    /** Longer than the time between two retries of a request. */
    private static final long NEW_WAIT_NS = TimeUnit.SECONDS.toNanos(5);

    private static final String WAITING = "waiting for the node to share disk data";

    private volatile Volume volume;
    private volatile DiskOrigin origin;
    private final Path shared;
    private final ExtentRequests prefetches;
    private final ExtentRequests maps;
    private final LongSupplier clockNs;
    private long waitingSinceNs;
    private long lastMissNs;

    /** @param shared the node's directory in shared memory, or null */
    VolumeContent(Volume volume, Path shared, DiskEvents events, LongSupplier clockNs) {
        this.volume = volume;
        this.shared = shared;
        this.clockNs = clockNs;
        origin = new DiskOrigin(volume);
        prefetches = new ExtentRequests(MissedExtents.PREFETCH, events, PREFETCH_INTERVAL_MS);
        maps = new ExtentRequests(MissedExtents.MAP, events, MAP_INTERVAL_MS);
        lastMissNs = clockNs.getAsLong() - NEW_WAIT_NS;
    }

    /** Continues on the same disk, opened again. */
    void switchTo(Volume reopened) {
        volume = reopened;
        origin = new DiskOrigin(reopened);
    }

    @Override
    public String identity() {
        return origin.map().manifest().hex();
    }

    @Override
    public DiskExtent describe(long offset) {
        DiskOrigin.Part part = origin.describe(offset);
        DiskExtent.Kind unwritten = part.chunk().isZero() ? DiskExtent.Kind.HOLE : DiskExtent.Kind.SHARED;
        return new DiskExtent(
                part.written() ? DiskExtent.Kind.PRIVATE : unwritten,
                part.offset(),
                part.length(),
                part.chunk().hex());
    }

    @Override
    public void prefetch(long offset, long length) {
        prefetches.add(origin.map(), offset, length);
    }

    void cancelPrefetch() {
        prefetches.cancel();
    }

    /** A restored mapping may no longer be a chunk of the disk, because a snapshot cuts new chunks around writes. */
    @Override
    public synchronized int open(DiskExtent chunk) throws IOException {
        if (shared == null
                || !Files.isDirectory(shared)
                || !describe(chunk.offset()).equals(chunk)) {
            return copy(chunk);
        }
        long nowNs = clockNs.getAsLong();
        int fd = MappedChunks.open(shared, ChunkId.ofHex(chunk.hash()));
        if (fd >= 0 || nowNs - lastMissNs >= NEW_WAIT_NS) {
            waitingSinceNs = nowNs;
        }
        if (fd >= 0) {
            return fd;
        }
        lastMissNs = nowNs;
        if (nowNs - waitingSinceNs > NODE_TIMEOUT_NS) {
            return copy(chunk);
        }
        maps.add(origin.map(), chunk.offset(), chunk.length());
        throw new BackendWaitException(WAITING, NODE_TIMEOUT_NS, new IOException(WAITING));
    }

    private int copy(DiskExtent chunk) throws IOException {
        int fd = Libc.memoryFile("stardust-chunk", DiskExtent.MAX_CHUNK_BYTES);
        boolean filled = false;
        try (MappedMemory file = MappedMemory.shared(fd, chunk.length())) {
            volume.read(chunk.offset(), file.address(), chunk.length());
            if (!Blake3.hash(file.address(), chunk.length()).hex().equals(chunk.hash())) {
                throw new IOException("the guest has mapped the chunk at byte " + chunk.offset()
                        + " of a disk that now has other content. Restore the disk too, or boot the VM again");
            }
            filled = true;
            return fd;
        } catch (IOException e) {
            throw VolumeBlockBackend.forDevice(e);
        } finally {
            if (!filled) {
                Libc.C.close(fd);
            }
        }
    }
}

package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.libc.Libc;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The chunks that a guest has mapped from one disk. The device rejects writes to them, so the disk always has their
 * content, and a saved state needs only their positions. Guarded by {@link BlockSharing#lock}.
 */
final class ChunkMappings implements SharingRequests.Mapper {
    /** Shorter than the time that a node waits for its worker. */
    private static final long RESTORE_TIMEOUT_S = 45;

    private static final long RESTORE_RETRY_NS = TimeUnit.MILLISECONDS.toNanos(2);

    record Mapping(int slot, DiskExtent chunk) {}

    private final DiskContent content;
    private final ChunkWindow window;

    /** Other threads read its size. */
    private final List<Mapping> mappings = new CopyOnWriteArrayList<>();

    ChunkMappings(DiskContent content, ChunkWindow window) {
        this.content = content;
        this.window = window;
    }

    @Override
    public long map(DiskExtent chunk) throws IOException {
        for (Mapping mapping : mappings) {
            if (mapping.chunk().equals(chunk)) {
                return ChunkWindow.address(mapping.slot());
            }
        }
        if (window.freeSlot() < 0) {
            return NO_ADDRESS;
        }
        int fd = content.open(chunk); // May wait for the disk, so the window is not locked yet.
        try {
            synchronized (window) { // The machine's other disks use the same slots.
                int slot = window.freeSlot();
                if (slot < 0) {
                    return NO_ADDRESS;
                }
                window.map(slot, fd);
                mappings.add(new Mapping(slot, chunk));
                return ChunkWindow.address(slot);
            }
        } finally {
            Libc.C.close(fd);
        }
    }

    private void add(Mapping mapping) throws IOException {
        int fd = content.open(mapping.chunk());
        try {
            window.map(mapping.slot(), fd);
        } finally {
            Libc.C.close(fd);
        }
        mappings.add(mapping);
    }

    @Override
    public boolean unmap(long offset, String hash) {
        for (Mapping mapping : mappings) {
            if (mapping.chunk().overlaps(offset, 1) && mapping.chunk().hash().equals(hash)) {
                window.unmap(mapping.slot());
                return mappings.remove(mapping);
            }
        }
        return false;
    }

    /** Runs for every write, so it does not allocate. */
    boolean overlaps(long offset, long bytes) {
        for (int i = 0; i < mappings.size(); i++) {
            if (mappings.get(i).chunk().overlaps(offset, bytes)) {
                return true;
            }
        }
        return false;
    }

    int count() {
        return mappings.size();
    }

    List<Mapping> all() {
        return List.copyOf(mappings);
    }

    void clear() {
        mappings.forEach(mapping -> window.unmap(mapping.slot()));
        mappings.clear();
    }

    /** Maps saved chunks at their old addresses. It waits for them, because the guest reads them without a request. */
    void restore(List<Mapping> saved) {
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(RESTORE_TIMEOUT_S);
        for (List<Mapping> waiting = addReady(saved); !waiting.isEmpty(); waiting = addReady(waiting)) {
            if (System.nanoTime() - endNs > 0) {
                throw new IllegalArgumentException(
                        waiting.size() + " chunks that the guest has mapped did not reach this host in "
                                + RESTORE_TIMEOUT_S + " s. Check that the other hosts are up, and try again");
            }
            LockSupport.parkNanos(RESTORE_RETRY_NS);
        }
    }

    /** Returns the mappings that must wait. Trying all of them lets the host fetch their chunks together. */
    private List<Mapping> addReady(List<Mapping> wanted) {
        List<Mapping> waiting = new ArrayList<>();
        for (Mapping mapping : wanted) {
            try {
                add(mapping);
            } catch (BackendWaitException e) {
                waiting.add(mapping);
            } catch (IOException e) {
                throw new IllegalArgumentException(e.getMessage(), e);
            }
        }
        return waiting;
    }
}

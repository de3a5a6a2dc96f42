package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A host's shared memory cache for disks. Once two VMs use the same disk image, each extent that they request is
 * decompressed once and held in memory once. The cache is best effort: on a miss, a VM reads the chunk itself.
 *
 * <p>Nodes use {@link MemoryTier} instead. This class remains for programs that use it with a {@link SharedView}.
 */
public final class SharedDisks implements DiskCache, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SharedDisks.class);
    private static final int MIN_USERS = 2;
    private static final long END_TIMEOUT_S = 30;

    private final Path directory;
    private final ChunkReader chunks;
    private final long limitBytes;
    private final Map<ChunkId, Entry> disks = new HashMap<>();
    private final Lane filler = Background.shared().lane("shared-disks");
    private long filledBytes;
    private boolean limitLogged;
    private boolean closed;

    /**
     * Creates an empty cache.
     *
     * @param directory an empty directory on an in-memory file system, used only by this cache
     * @param limitBytes the memory limit for all disks together
     */
    public SharedDisks(Path directory, ChunkReader chunks, long limitBytes) {
        this.directory = directory;
        this.chunks = chunks;
        this.limitBytes = limitBytes;
    }

    private static final class Entry {
        private final SharedDisk disk;
        private final Set<String> users = new HashSet<>();

        /** The extents that were requested but are not cached yet. */
        private final BitSet wanted = new BitSet();

        /** The extents that are cached or being read. */
        private final BitSet taken = new BitSet();

        private long bytes;
        private boolean filling;

        Entry(SharedDisk disk) {
            this.disk = disk;
        }
    }

    /** Registers a user of a disk, until it is {@linkplain #release released}. */
    @Override
    public synchronized void use(String user, ChunkId root, Manifest manifest) {
        if (closed || limitBytes == 0) {
            return;
        }
        try {
            Entry entry = disks.get(root);
            if (entry == null) {
                entry = new Entry(SharedDisk.create(directory, root, manifest));
                disks.put(root, entry);
            }
            entry.users.add(user);
            fillLater(entry);
        } catch (IOException e) {
            LOG.warn(
                    "cannot create the shared memory cache for disk {}, so each VM reads its own chunks: {}",
                    root,
                    e.getMessage());
        }
    }

    /** Removes a user from all disks, and drops the disks that have no user left. */
    @Override
    public synchronized void release(String user) {
        for (Iterator<Entry> all = disks.values().iterator(); all.hasNext(); ) {
            Entry entry = all.next();
            if (entry.users.remove(user) && entry.users.isEmpty()) {
                all.remove();
                // Runs after any fill that is in progress.
                filler.execute(() -> remove(entry));
            }
        }
    }

    /** Requests that extents of a disk be cached. Unknown disks and extents are ignored. Does not block. */
    public synchronized void want(ChunkId root, int[] extents) {
        Entry entry = disks.get(root);
        if (entry == null || closed) {
            return;
        }
        for (int extent : extents) {
            if (extent >= 0 && extent < entry.disk.extents() && !entry.taken.get(extent)) {
                entry.wanted.set(extent);
            }
        }
        fillLater(entry);
    }

    /** Returns the total size of the cached extents in bytes. */
    public synchronized long filledBytes() {
        return filledBytes;
    }

    private void fillLater(Entry entry) {
        if (!entry.filling && entry.users.size() >= MIN_USERS && !entry.wanted.isEmpty()) {
            entry.filling = true;
            filler.execute(() -> fill(entry));
        }
    }

    private void fill(Entry entry) {
        try {
            for (int extent = next(entry); extent >= 0; extent = next(entry)) {
                entry.disk.fill(extent, chunks);
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("cannot add more data to a disk's shared memory cache: {}", e.toString());
        }
    }

    /** Takes the next extent to cache. Returns -1 if there is none or the memory limit is reached. */
    private synchronized int next(Entry entry) {
        int extent = entry.wanted.nextSetBit(0);
        if (extent >= 0 && filledBytes + entry.disk.length(extent) > limitBytes) {
            if (!limitLogged) {
                limitLogged = true;
                LOG.info("the shared memory cache for disks has reached its limit of {} MiB", limitBytes >> 20);
            }
            entry.wanted.clear();
            extent = -1;
        }
        if (extent < 0 || closed || entry.users.isEmpty()) {
            entry.filling = false;
            return -1;
        }
        entry.wanted.clear(extent);
        entry.taken.set(extent);
        entry.bytes += entry.disk.length(extent);
        filledBytes += entry.disk.length(extent);
        return extent;
    }

    private void remove(Entry entry) {
        synchronized (this) {
            filledBytes -= entry.bytes;
        }
        try {
            entry.disk.close();
        } catch (IOException e) {
            LOG.warn("cannot remove a disk's shared memory cache: {}", e.getMessage());
        }
    }

    /** Stops filling the cache and deletes its files. Existing mappings stay valid. */
    @Override
    public void close() {
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            disks.values().forEach(entry -> filler.execute(() -> remove(entry)));
            disks.clear();
        }
        if (!filler.shutdownAndWait(TimeUnit.SECONDS.toMillis(END_TIMEOUT_S))) {
            LOG.warn(
                    "the shared memory cache for disks is closing, but a chunk read has not finished after {} s",
                    END_TIMEOUT_S);
        }
    }
}

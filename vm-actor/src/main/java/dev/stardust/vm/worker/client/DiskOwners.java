package dev.stardust.vm.worker.client;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotLinkException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks that the disk in a worker's event belongs to one of that worker's VMs. Thread-safe; no method blocks.
 */
public final class DiskOwners implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskOwners.class);
    private static final int MAX_QUEUED = 1_024;
    private static final long REMEMBER_MS = 10_000;

    private final LazyDisks arrivals;

    /** A full lane drops events. A worker repeats those that a guest waits for. */
    private final Lane lane = Background.shared().lane("disk-owners", 1, MAX_QUEUED);

    /** The manifests that each worker was recently seen to have. */
    private final Map<String, Set<ChunkId>> known = new ConcurrentHashMap<>();

    private volatile Workers workers;

    public DiskOwners(LazyDisks arrivals) {
        this.arrivals = arrivals;
        lane.every(REMEMBER_MS, "forgetting the disks of workers", known::clear);
    }

    /** Until this call, no worker has a disk. */
    public void watch(Workers all) {
        workers = all;
    }

    /** Runs the action, now or soon, if the worker has a disk with this manifest. */
    public void ifOwner(String worker, ChunkId root, Runnable action) {
        if (has(worker, root)) {
            action.run();
        } else if (workers != null) {
            workers.disksOf(worker)
                    .thenAccept(
                            found -> found.ifPresent(disks -> lane.offer(() -> check(worker, disks, root, action))));
        }
    }

    private boolean has(String worker, ChunkId root) {
        return known.getOrDefault(worker, Set.of()).contains(root);
    }

    private void check(String worker, WorkerDisks disks, ChunkId root, Runnable action) {
        if (!has(worker, root)) {
            load(worker, disks);
        }
        if (has(worker, root)) {
            action.run();
        } else {
            // This is also normal for the last events of a removed VM.
            LOG.debug("ignoring an event of worker {} about disk {}, which it does not have", worker, root);
        }
    }

    private void load(String worker, WorkerDisks disks) {
        Set<ChunkId> roots = new HashSet<>();
        try {
            for (Path map : disks.extentMaps()) {
                try {
                    arrivals.rootAt(map).ifPresent(roots::add);
                } catch (NoSuchFileException | NotLinkException e) {
                    // The map has just been replaced.
                }
            }
        } catch (IOException e) {
            LOG.warn("cannot list the disks of worker {}: {}", worker, e.getMessage());
        }
        known.put(worker, roots);
    }

    @Override
    public void close() {
        lane.finish();
    }
}

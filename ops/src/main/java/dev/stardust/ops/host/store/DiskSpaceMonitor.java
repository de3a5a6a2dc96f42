package dev.stardust.ops.host.store;

import dev.stardust.chunk.volume.Headroom;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.Txn;
import java.io.File;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Monitors free space on this host's disk and marks the host as full in the cluster state, so that no new data is
 * placed on it. {@link DiskSpaceCore} makes the decision.
 */
public final class DiskSpaceMonitor implements AutoCloseable {
    private static final long POLL_MS = 1_000;

    private final KvStore kvStore;
    private final EventLog events;
    private final List<File> directories;
    private final DiskSpaceCore core;
    private final Lane lane = Background.shared().lane("space");

    /** Starts monitoring the file systems of these directories. The host is full if one of them is. */
    public DiskSpaceMonitor(String host, KvStore kvStore, EventLog events, List<Path> directories) {
        this.kvStore = kvStore;
        this.events = events;
        this.directories = directories.stream().map(Path::toFile).toList();
        core = new DiskSpaceCore(host);
        lane.every(POLL_MS, "reporting free disk space", this::poll);
    }

    private void poll() {
        File directory = Collections.min(
                directories,
                Comparator.comparingDouble(each -> (double) each.getUsableSpace() / Headroom.of(each.getTotalSpace())));
        boolean was = core.isFull();
        Optional<Txn> say = core.update(directory.getUsableSpace(), directory.getTotalSpace(), kvStore.now());
        if (core.isFull() != was) {
            events.add("cluster", "", was ? "this host's disk has free space again" : "this host's disk is full");
        }
        // A full disk may keep this node's copy of the state from showing its own writes, so it is marked as low first.
        if (!was) {
            core.updateLowSpace(directory.getUsableSpace(), directory.getTotalSpace(), kvStore.now())
                    .ifPresent(kvStore::commit);
        }
        say.ifPresent(txn -> kvStore.commit(txn).toCompletableFuture().join());
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}

package dev.stardust.ops.member;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.registry.Registry;
import dev.stardust.cluster.registry.Txn;
import java.io.File;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.ScheduledExecutorService;

/** Tells the registry while this host's disk is full, so that nothing more is put there: the thread around {@link SpaceCore}. */
final class SpaceKeeper implements AutoCloseable {
    private static final long LOOK_MS = 1_000;

    private final Registry registry;
    private final EventLog events;
    private final File folder;
    private final SpaceCore core;
    private final ScheduledExecutorService thread = Daemons.one("space");

    /** Looks at the disk of that folder from now on. */
    SpaceKeeper(String host, Registry registry, EventLog events, Path data) {
        this.registry = registry;
        this.events = events;
        folder = data.toFile();
        core = new SpaceCore(host);
        Daemons.every(thread, LOOK_MS, "telling of the disk's space", this::look);
    }

    private void look() {
        boolean was = core.isFull();
        Optional<Txn> say = core.look(folder.getUsableSpace(), folder.getTotalSpace(), registry.now());
        if (core.isFull() != was) {
            events.add("cluster", "", was ? "this host's disk has room again" : "this host's disk is full");
        }
        say.ifPresent(txn -> registry.commit(txn).toCompletableFuture().join());
    }

    @Override
    public void close() {
        thread.shutdownNow();
    }
}

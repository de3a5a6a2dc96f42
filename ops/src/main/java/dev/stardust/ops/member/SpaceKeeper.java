package dev.stardust.ops.member;

import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.event.EventLog;
import java.io.File;
import dev.stardust.chunk.volume.Headroom;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.cluster.registry.LeaseKeeper;
import java.util.List;
import dev.stardust.cluster.registry.Op;
import java.nio.file.Path;
import dev.stardust.cluster.registry.Registry;
import java.util.concurrent.ScheduledExecutorService;
import java.util.function.Supplier;
import dev.stardust.cluster.registry.Txn;
import java.util.UUID;
/** Tells the registry while this host's disk is full, so that nothing more is put there. */
final class SpaceKeeper implements AutoCloseable {
    private static final long LOOK_MS = 1_000;

    /** Bytes of the disk. */
    record Space(long free, long all) {}

    private final String host;
    private final Registry registry;
    private final EventLog events;
    private final Supplier<Space> disk;
    private final ScheduledExecutorService thread = Daemons.one("space");
    private boolean full;

    SpaceKeeper(String host, Registry registry, EventLog events, Supplier<Space> disk) {
        this.host = host;
        this.registry = registry;
        this.events = events;
        this.disk = disk;
    }

    /** One that looks at the disk of that folder from now on. */
    static SpaceKeeper start(String host, Registry registry, EventLog events, Path data) {
        File folder = data.toFile();
        SpaceKeeper keeper = new SpaceKeeper(host, registry, events, () -> new Space(folder.getUsableSpace(), folder.getTotalSpace()));
        Daemons.every(keeper.thread, LOOK_MS, "telling of the disk's space", keeper::look);
        return keeper;
    }

    void look() {
        Space space = disk.get();
        boolean was = full;
        // Full from where guests have to wait, until there is twice that: they would use up a little at once.
        full = space.free() < (was ? 2 : 1) * Headroom.of(space.all());
        if (full != was) {
            events.add("cluster", "", full ? "this host's disk is full" : "this host's disk has room again");
        }
        // This node's own log may take nothing more. So it reads nothing first, and may say the same again and again.
        String key = Kind.FULL.key(host);
        if (full != was || full != registry.now().get(key).isPresent()) {
            String lease = LeaseKeeper.leaseOf(host);
            Op say = full ? new Op.Put(key, Kind.FULL.write(true), lease) : Kind.FULL.delete(host);
            registry.commit(new Txn(UUID.randomUUID().toString(), List.of(new Compare.LeaseAlive(lease)), List.of(say)))
                    .toCompletableFuture()
                    .join();
        }
    }

    @Override
    public void close() {
        thread.shutdownNow();
    }
}

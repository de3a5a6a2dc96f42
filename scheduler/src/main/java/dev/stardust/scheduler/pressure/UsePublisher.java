package dev.stardust.scheduler.pressure;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.Op;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MemoryUseEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.memory.MemoryMeter;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;

/** Keeps a host's {@link MemoryUseEntry} current. Without overcommit, the entry exists only during a shortage. */
public final class UsePublisher implements AutoCloseable {
    private static final long POLL_MS = 1_000;

    private final String host;
    private final Catalog catalog;
    private final HostDesk desk;
    private final MemoryMeter meter;
    private final Supplier<String> shortage;
    private final Lane lane = Background.shared().lane("memory-use");

    /** @param shortage returns why the host refuses VMs, or an empty text */
    public UsePublisher(String host, Catalog catalog, HostDesk desk, MemoryMeter meter, Supplier<String> shortage) {
        this.host = host;
        this.catalog = catalog;
        this.desk = desk;
        this.meter = meter;
        this.shortage = shortage;
        lane.every(POLL_MS, "reporting memory use", this::poll);
    }

    private void poll() {
        Picture picture = catalog.now();
        Optional<MemoryUseEntry> stored = picture.find(Kind.MEMORY_USE, host);
        String why = shortage.get();
        if (why.isEmpty() && !Overcommit.appliesTo(picture, host)) {
            stored.ifPresent(stale -> write(Kind.MEMORY_USE.delete(host)));
        } else if (picture.living().contains(host)) {
            Map<String, VmView> views = desk.look(host).toCompletableFuture().join();
            MemoryUseEntry now =
                    UseReport.of(picture, host, meter.measureAll(), views, why, System.currentTimeMillis());
            if (stored.isEmpty()
                    || UseReport.differs(
                            stored.get(), now, picture.hosts().get(host).memoryMib())) {
                write(new Op.Put(Kind.MEMORY_USE.key(host), Kind.MEMORY_USE.write(now), LeaseKeeper.leaseOf(host)));
            }
        }
    }

    private void write(Op op) {
        catalog.change(
                        "reporting memory use",
                        picture -> new Change<>(
                                List.of(new Compare.LeaseAlive(LeaseKeeper.leaseOf(host))), List.of(op), null))
                .toCompletableFuture()
                .join();
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}

package dev.stardust.vm.actor;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.mirror.host.HostMirrors;
import dev.stardust.vm.mirror.host.MirrorHost;
import dev.stardust.vm.mirror.host.PeerPort;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.volume.DiskReplicator;
import dev.stardust.vm.volume.VolumeReplicator;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Replicates this host's volumes and disks, so that another host can take them over in a failover. {@link HostMirrors} and
 * {@link VolumeReplicator} do the work. Thread-safe.
 */
public final class Replicas implements AutoCloseable {
    private final VolumeReplicator replicator;
    private final DiskReplicator disks;
    private final HostMirrors mirrors;

    /**
     * What mirrors need from the node.
     *
     * @param events supplies the event log once the mirrors have started
     */
    public record Mirroring(PeerPort peers, MirrorHost.Planner planner, Supplier<EventLog> events) {}

    /**
     * Creates a service that replicates only to the chunk store.
     *
     * @param temporary a directory for temporary files
     */
    public Replicas(String self, Catalog catalog, ChunkNode chunks, LocalVmHost host, BaseSaver saver, Path temporary) {
        this(self, catalog, chunks, host, saver, temporary, new Mirroring(new PeerPort(null), null, null));
    }

    /** Creates a service that uses mirrors after {@link HostMirrors#start}. */
    public Replicas(
            String self,
            Catalog catalog,
            ChunkNode chunks,
            LocalVmHost host,
            BaseSaver saver,
            Path temporary,
            Mirroring mirroring) {
        HostServices services = host.services();
        try {
            mirrors = new HostMirrors(
                    new HostMirrors.Node(
                            self, services.data, catalog, chunks, services.disks.arrivals(), mirroring.peers),
                    new MirrorServices(services, chunks, mirroring.events),
                    mirroring.planner);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the records of replicated disks: " + e.getMessage(), e);
        }
        replicator = new VolumeReplicator(
                self,
                catalog,
                chunks,
                services.disks.volumes(),
                mirrors,
                volume -> saver.atVolume(
                        new VolumeOrder(VolumeOrder.Verb.KEEP, volume.name(), volume.sizeMib(), volume.content(), null),
                        false),
                temporary);
        disks = new DiskReplicator(
                replicator, mirrors, catalog, chunks, services.disks::outbox, vm -> storeDisks(saver, vm));
    }

    private static CompletionStage<ResolvedSpec> storeDisks(BaseSaver saver, ResolvedSpec vm) {
        ResolvedSpec own = vm.withExtras(vm.extras().toBuilder()
                .volumes(List.of())
                .persistentMemory(null)
                .build());
        return saver.finished(vm.name())
                .thenCompose(idle -> saver.saveDisks(
                        VmRecord.of(vm.name(), own, 0, VmState.STOPPED, ""), new Keeping(false, true, 0)))
                .thenApply(BaseSaver.Saved::spec);
    }

    public DiskReplicator disks() {
        return disks;
    }

    public HostMirrors mirrors() {
        return mirrors;
    }

    VolumeReplicator replicator() {
        return replicator;
    }

    /** Starts to replicate any new writes from the workers. Does not block. */
    public void look() {
        replicator.poll();
        mirrors.wake();
    }

    @Override
    public void close() {
        mirrors.close();
        replicator.close();
    }
}

package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.DiskReplicator;
import dev.stardust.vm.storage.VolumeReplicator;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.storage.mirror.MirrorHost;
import dev.stardust.vm.storage.mirror.PeerPort;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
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

    /** @param temporary a directory for temporary files */
    public Replicas(
            String self,
            StateCache stateCache,
            ChunkNode chunks,
            LocalVmHost host,
            Path temporary,
            Mirroring mirroring) {
        HostServices services = host.services();
        try {
            mirrors = new HostMirrors(
                    new HostMirrors.Node(
                            self, services.data, stateCache, chunks, services.disks.arrivals(), mirroring.peers),
                    new MirrorServices(services, chunks, mirroring.events),
                    mirroring.planner);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the records of replicated disks: " + e.getMessage(), e);
        }
        replicator = new VolumeReplicator(self, stateCache, chunks, services.disks.volumes(), mirrors, temporary);

        disks = new DiskReplicator(replicator, mirrors, stateCache, chunks);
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

    @Override
    public void close() {
        mirrors.close();
    }
}

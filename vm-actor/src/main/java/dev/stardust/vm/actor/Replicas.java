package dev.stardust.vm.actor;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.volume.VolumeReplicator;
import java.nio.file.Path;

/**
 * Replicates this host's volumes to the cluster's chunk store, so that another host can take them over in a failover.
 * {@link VolumeReplicator} does the work. Thread-safe.
 */
public final class Replicas implements AutoCloseable {
    private final VolumeReplicator replicator;

    /** @param temporary a directory for temporary files */
    public Replicas(String self, Catalog catalog, ChunkNode chunks, LocalVmHost host, BaseSaver saver, Path temporary) {
        replicator = new VolumeReplicator(
                self,
                catalog,
                chunks,
                host.services().disks.volumes(),
                volume -> saver.atVolume(
                        new VolumeOrder(VolumeOrder.Verb.KEEP, volume.name(), volume.sizeMib(), volume.content(), null),
                        false),
                temporary);
    }

    VolumeReplicator replicator() {
        return replicator;
    }

    /** Starts to replicate any new writes from the workers. Does not block. */
    public void look() {
        replicator.poll();
    }

    @Override
    public void close() {
        replicator.close();
    }
}

package dev.stardust.vm.actor;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.volume.DiskReplicator;
import dev.stardust.vm.volume.VolumeReplicator;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * Replicates this host's volumes and disks to the cluster's chunk store, so that another host can take them over in a failover.
 * {@link VolumeReplicator} does the work. Thread-safe.
 */
public final class Replicas implements AutoCloseable {
    private final VolumeReplicator replicator;
    private final DiskReplicator disks;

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
        disks = new DiskReplicator(
                replicator, catalog, chunks, host.services().disks::outbox, vm -> storeDisks(saver, vm));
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

    /** Internal: not part of the supported API. */
    public DiskReplicator disks() {
        return disks;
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

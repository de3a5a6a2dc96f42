package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.catalog.BaseEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Keeps VMs as they are at one moment. */
public interface BaseSaver {
    /**
     * What was kept.
     *
     * @param entry what the registry now says of it as a base; null when it failed, and for a VM at rest
     * @param spec the VM as it was at that moment; null when it failed, and of an older version
     * @param storedBytes bytes that were new to the chunk store
     * @param pausedUs how long its guest stood still
     * @param error why it failed, empty when it did not
     */
    record Saved(BaseEntry entry, ResolvedSpec spec, long storedBytes, long pausedUs, String error)
            implements ClusterMessage {
        static Saved failed(String error) {
            return new Saved(null, null, 0, 0, error);
        }

        /** The manifests of its disks, its volumes behind them; null for a volume that is only read. */
        List<ChunkId> roots() {
            Stream<String> disks = spec.disks().stream().map(ResolvedSpec.Disk::manifest);
            Stream<String> volumes = spec.extras().volumes().stream().map(VolumeMount::content);
            return Stream.concat(disks, volumes)
                    .map(id -> id == null ? null : ChunkId.ofHex(id))
                    .toList();
        }
    }

    /**
     * When a running VM is kept, and what is done around that.
     *
     * @param line is waited for until the guest prints it, unless {@code ready} comes first; null if that alone counts
     * @param ready when it is kept at the latest
     * @param last is begun just before the guest stands still, which waits for it
     * @param goesOn is begun once the guest goes on; nothing is kept if it fails
     * @param safe is run when the VM may be removed, and what was kept stays
     */
    record Moment(
            String line,
            CompletionStage<?> ready,
            Supplier<CompletionStage<?>> last,
            Supplier<CompletionStage<?>> goesOn,
            Runnable safe) {
        private static CompletionStage<?> nothing() {
            return CompletableFuture.completedStage(null);
        }

        /** One with nothing around it. */
        static Moment of(String line, CompletionStage<?> ready) {
            return new Moment(line, ready, Moment::nothing, Moment::nothing, () -> {});
        }

        /** Now. */
        static Moment now(Runnable safe) {
            return new Moment(null, nothing(), Moment::nothing, Moment::nothing, safe);
        }
    }

    /** Waits for the moment, pauses the guest, keeps memory, state and disks in the chunk store, and lets it go on. */
    CompletionStage<Saved> save(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how);

    /** Whether a VM is being kept, or waits for its moment. */
    boolean isBusy(String vm);

    /** Ends when the guest of a VM does not stand still for this. */
    CompletionStage<Void> goesOn(String vm);

    /** Keeps the disks of a VM at rest. It may be started meanwhile. */
    CompletionStage<Saved> saveDisks(VmRecord vm, Keeping how);

    /**
     * Does that to a volume which no VM writes to; gives the manifest of what was kept, or null.
     *
     * @param read whether VMs read it meanwhile
     */
    CompletionStage<String> atVolume(VolumeOrder order, boolean read);
}

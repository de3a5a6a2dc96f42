package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * Snapshotter: saves a VM's memory, device state and disks to the chunk store. Snapshots, bases and cached boots all
 * use it.
 */
public interface VmSaver {
    /**
     * The result of a snapshot.
     *
     * @param entry the snapshot as a base entry for the cluster state; null on failure and if no memory was saved
     * @param spec the VM's spec at the time of the snapshot; null on failure
     * @param storedBytes bytes that were new to the chunk store
     * @param pausedUs how long the guest was paused, in microseconds
     * @param error the reason for a failure; empty on success
     * @param copiedBytes the bytes of memory that were copied and hashed; null without memory
     */
    record Saved(
            BaseEntry entry,
            ResolvedSpec spec,
            long storedBytes,
            long pausedUs,
            String error,
            @JsonInclude(JsonInclude.Include.NON_NULL) Long copiedBytes)
            implements ClusterMessage {
        /** Creates a result without the amount of copied memory. */
        public Saved(BaseEntry entry, ResolvedSpec spec, long storedBytes, long pausedUs, String error) {
            this(entry, spec, storedBytes, pausedUs, error, null);
        }

        public static Saved failed(String error) {
            return new Saved(null, null, 0, 0, error);
        }
    }

    /**
     * Snapshot hooks: when to snapshot a running VM, and what to run before and after the pause.
     *
     * @param line the snapshot starts when the guest prints this line or {@code ready} completes; null to wait only
     *     for {@code ready}
     * @param ready starts the snapshot when it completes
     * @param last runs just before the pause, which waits for it
     * @param goesOn runs after the guest has resumed; if it fails, the snapshot fails
     * @param safe runs as soon as removing the VM can no longer harm the snapshot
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

        /** Returns hooks that only wait for {@code line} or {@code ready}. */
        public static Moment of(String line, CompletionStage<?> ready) {
            return new Moment(line, ready, Moment::nothing, Moment::nothing, () -> {});
        }

        /** Returns hooks for an immediate snapshot. */
        public static Moment now(Runnable safe) {
            return new Moment(null, nothing(), Moment::nothing, Moment::nothing, safe);
        }
    }

    /**
     * Waits for the hooks, pauses the guest, captures its memory, device state and disks, resumes it, and stores the
     * data as chunks.
     */
    CompletionStage<Saved> save(VmRecord vm, RemoteMachine machine, Moment moment, SnapshotOptions how);

    /** Returns whether a snapshot of the VM is in progress. The next one must not start meanwhile. */
    boolean isBusy(String vm);

    /** Completes when the snapshot in progress, if any, no longer needs to pause the VM or to keep it stopped. */
    CompletionStage<Void> goesOn(String vm);

    /** Completes when the snapshot in progress, if any, has released the VM's disks. */
    default CompletionStage<Void> finished(String vm) {
        return goesOn(vm);
    }

    /** Snapshots the disks of a stopped VM. The VM may be started or removed after {@link #goesOn}. */
    CompletionStage<Saved> saveDisks(VmRecord vm, SnapshotOptions how);

    /**
     * Performs a request on a volume that no VM writes to. Returns the manifest of the volume's content, or null.
     *
     * @param read whether running VMs have the volume mounted read-only
     */
    CompletionStage<String> atVolume(VolumeRequest order, boolean read);
}

package dev.stardust.vm.host.service;

import dev.stardust.vm.host.GuestNetwork;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The host operations that a VM's actor needs: VM records, disks, networks and worker processes. No method blocks the
 * caller.
 */
public interface VmHost {
    /** Returns the policy that supplies the rules of this host's VMs. */
    default PolicySource policies() {
        return PolicySource.NONE;
    }

    /** Saves the VM's record. It is durable when the stage completes. */
    CompletionStage<Void> save(VmRecord record);

    /**
     * Marks that the guest of an incoming migration is about to run. The mark is durable when the stage completes.
     * See {@link VmRecord#recovered}.
     */
    CompletionStage<Void> markStarted(String vm);

    /** Returns the VM's saved record, if any. Fails if the record cannot be read. */
    CompletionStage<Optional<VmRecord>> find(String vm);

    /**
     * Returns the record to start the VM with. It may have a newer spec, or resume from a cached boot.
     *
     * @param fresh whether the VM's disks have never been written to
     */
    default CompletionStage<VmRecord> begin(VmRecord record, boolean fresh) {
        return CompletableFuture.completedFuture(record);
    }

    /**
     * Creates and runs the VM's machine: fetches chunks, prepares the disks, and then boots the kernel or restores the
     * saved state.
     */
    CompletionStage<RemoteMachine> boot(VmRecord record);

    /** Has the VM's driver stop the machine at once, or free a machine that has exited. The disks remain. */
    default CompletionStage<Void> stopMachine(ResolvedSpec spec, RemoteMachine machine) {
        return machine.destroy();
    }

    /**
     * Creates the machine for an incoming migration. Unlike {@link #boot}, it loads no kernel or device state and does
     * not run the machine.
     */
    CompletionStage<RemoteMachine> incoming(VmRecord record, String tag);

    /** Starts the slow steps of {@link #incoming} that need no disks, in the background. */
    default void expect(VmRecord record, boolean postCopy) {}

    /**
     * Returns the spec with the network addresses and the hypervisor that this host assigned, so that another host can
     * continue the VM. Returns immediately.
     */
    ResolvedSpec made(ResolvedSpec spec);

    /**
     * Like {@link #made}, but leaves the hypervisor as it is, since none may be usable any more. Returns immediately.
     */
    ResolvedSpec networked(ResolvedSpec spec);

    /**
     * Returns the label of the VM's hypervisor on this host, such as "kvm" or "qemu/tcg", or an empty string if none
     * can run it. Returns immediately.
     */
    String hypervisor(ResolvedSpec spec);

    /** Returns the network interfaces that the host created for a running VM. Returns immediately. */
    default GuestNetwork network(String vm) {
        return GuestNetwork.NONE;
    }

    /**
     * Returns a warning for the user of a running VM, for example that the host's firewall blocks its traffic. Returns
     * immediately.
     */
    default String remark(String vm) {
        return "";
    }

    /**
     * Tears down resources of a stopped VM, so that its next start recreates them.
     *
     * @param networks whether to tear down its network interfaces
     * @param disks whether to discard its disk writes; volumes are kept
     */
    CompletionStage<Void> unmake(String vm, boolean networks, boolean disks);

    /** Resets each writable volume for which the spec names a content, and likewise the persistent memory. No machine may be using those volumes. */
    default CompletionStage<Void> refill(ResolvedSpec spec) {
        return CompletableFuture.completedFuture(null);
    }

    /** Returns the message of the guest's last kernel panic, or empty if there was none. */
    CompletionStage<Optional<String>> panic(String vm);

    /** Returns the bytes of memory that the VM's network helper processes use, not counting its worker. */
    CompletionStage<Long> networkMemory(String vm);

    /** Returns the size of the writable layers of the VM's disks and volumes. */
    default CompletionStage<Long> layerBytes(String vm) {
        return CompletableFuture.completedStage(0L);
    }

    /** Deletes the VM's record, files and network interfaces. */
    CompletionStage<Void> delete(String vm);

    /** Deletes a named volume and its data. Does nothing if it does not exist. No VM may be using it. */
    CompletionStage<Void> deleteVolume(String volume);

    /** Deletes the files that an earlier VM of that name has left. Call it before a VM first comes to this host. */
    default CompletionStage<Void> clearNamesake(String vm) {
        return CompletableFuture.completedStage(null);
    }

    /** Deletes the saved memory of a sleeping VM, so that it can only boot. */
    default CompletionStage<Void> discardSleep(String vm) {
        return CompletableFuture.completedStage(null);
    }

    /** Lets the VM's features save their state before its machine is destroyed. Returns the error if that fails. */
    default CompletionStage<Optional<String>> saveMemory(String vm) {
        return CompletableFuture.completedStage(Optional.empty());
    }

    /** Returns the CPU features that a VM's guest has seen, or null if unknown. */
    default String cpuFeatures(ResolvedSpec spec) {
        return spec.cpus().features();
    }

    /** Makes the VM's next start boot its kernel. */
    default void skipCachedBoot(String vm) {}

    /** Ends a start's wait for the boot of an equal VM. */
    default void stopAwaitingBoot(String vm) {}
}

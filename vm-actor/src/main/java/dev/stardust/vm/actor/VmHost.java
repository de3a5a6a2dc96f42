package dev.stardust.vm.actor;

import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** What a VM's actor has done on its host: files, chunks, worker processes. Nothing here blocks the caller. */
public interface VmHost {
    /** What it knows of the rules for its VMs. */
    default Care care() {
        return Care.NONE;
    }

    /** Writes down what the host keeps of the VM; durable when the stage completes. */
    CompletionStage<Void> save(VmRecord record);

    /**
     * Writes down that the guest of a VM on its way in is about to run. The mark outlives every process when the stage
     * completes, but not the machine: see {@link VmRecord#found}.
     */
    CompletionStage<Void> markStarted(String vm);

    /** What is written down of the VM, if anything. Fails when it cannot be read. */
    CompletionStage<Optional<VmRecord>> find(String vm);

    /**
     * The VM as it is to start: what others like it have done before need not be done again.
     *
     * @param fresh whether nothing was ever written to its disks
     */
    default CompletionStage<VmRecord> begin(VmRecord record, boolean fresh) {
        return CompletableFuture.completedFuture(record);
    }

    /**
     * Makes a machine and lets it run: chunks fetched, extent maps written, disks opened, and the kernel loaded or the
     * base's state restored.
     */
    CompletionStage<RemoteMachine> boot(VmRecord record);

    /** Makes a machine that takes a migration in: as {@link #boot}, without kernel or state, and it does not run yet. */
    CompletionStage<RemoteMachine> incoming(VmRecord record, String tag);

    /**
     * The spec of a VM that is here with its networks as this host made them, so that another can go on with them.
     * Returns at once.
     */
    ResolvedSpec made(ResolvedSpec spec);

    /** The same without a word on what runs it here, which may have become nothing. Returns at once. */
    ResolvedSpec networked(ResolvedSpec spec);

    /** What runs such a VM here, like "kvm" or "qemu/tcg"; empty if nothing does. Returns at once. */
    String hypervisor(ResolvedSpec spec);

    /** The networks that the host made for a VM which runs here. Returns at once. */
    default GuestNetwork network(String vm) {
        return GuestNetwork.NONE;
    }

    /** What its user should know of a VM while it runs, such as that the host's firewall is in its way. Returns at once. */
    default String remark(String vm) {
        return "";
    }

    /**
     * Takes back what the host made for a VM at rest, so that it is made anew at its next start.
     *
     * @param networks whether its networks are
     * @param disks whether its disks are, with all that it wrote to them; volumes stay
     */
    CompletionStage<Void> unmake(String vm, boolean networks, boolean disks);

    /** Lets the volumes that a VM writes to begin anew with what they are to have, where that is said; no machine may have them. */
    default CompletionStage<Void> refill(ResolvedSpec spec) {
        return CompletableFuture.completedFuture(null);
    }

    /** What a Linux wrote last that has panicked, in its own words; empty if it has not. */
    CompletionStage<Optional<String>> panic(String vm);

    /** Bytes of memory that programs take which make the VM's networks, beside its worker. */
    CompletionStage<Long> networkMemory(String vm);

    /** Deletes all that the host keeps of the VM, and the networks it made for it. */
    CompletionStage<Void> delete(String vm);

    /** Deletes a named volume with all in it; one that is not there is deleted already. No VM may use it. */
    CompletionStage<Void> deleteVolume(String volume);
}

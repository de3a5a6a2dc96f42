package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.machine.DiskResizeException;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SpecChange;
import dev.stardust.vm.state.StartSource;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Runs the starts of one VM, and decides what each may reuse: its disks, its saved memory or a cached boot. Confined to
 * the thread of its {@link VmActor}.
 */
final class StartSequence {
    private final VmHost host;
    private final MachineHandle machine;
    private final RecordWriter writer;

    /** The spec before the last change. */
    private ResolvedSpec previous;

    /** Whether the disks may have been written to, in which case saved memory no longer matches them. */
    private boolean disksWritten;

    /** Whether the next start resets the volumes to the content in the spec. */
    private boolean resetsVolumes;

    /** The record of the last attempt to start, which may name a cached boot. */
    private CompletableFuture<VmRecord> attempt = CompletableFuture.completedFuture(null);

    private String note = "";

    StartSequence(VmHost host, MachineHandle machine, RecordWriter writer, ResolvedSpec spec) {
        this.host = host;
        this.machine = machine;
        this.writer = writer;
        this.previous = spec;
    }

    /** Notes that the guest has run, or may have. */
    void guestRan() {
        disksWritten = true;
    }

    /** Returns a note for the user on how the VM was started; may be empty. */
    String note() {
        return note;
    }

    /** Returns the record of a stopped VM with a new spec. The next start first discards what no longer fits it. */
    VmRecord changeSpec(VmRecord record, ResolvedSpec spec, boolean freshDisks) {
        ResolvedSpec current = host.networked(record.spec());
        ResolvedSpec wanted = SpecChange.keepingAddresses(current, spec);
        boolean networks = !current.networks().equals(wanted.networks());
        // Disk writes are valid only on their own image, so a change of image implies fresh disks.
        boolean disks = freshDisks || SpecChange.hasOtherImages(record.spec(), wanted);
        if (networks || disks) {
            machine.afterRelease(() -> host.unmake(record.name(), networks, disks));
        }
        disksWritten &= !disks;
        resetsVolumes = freshDisks;
        previous = record.spec();
        return record.withSpec(disks ? wanted : wanted.onDisksOf(record.spec()));
    }

    /** Completes a {@link #changeSpec} with fresh disks, which otherwise waits for the next start. */
    CompletionStage<Void> resetNow(VmRecord record) {
        CompletionStage<Void> released = machine.takeReleased();
        resetsVolumes = false;
        CompletionStage<Void> saved = writer.idle()
                .thenCompose(done -> released)
                .thenCompose(done -> host.save(record))
                .thenCompose(done -> host.refill(record.spec()));
        writer.append(saved);
        return saved;
    }

    /** Returns whether the next run continues from saved memory, other than that of a cached boot. */
    boolean resumesMemory(VmRecord record) {
        return !disksWritten
                && StartSource.of(record.spec()) instanceof StartSource.Restore source
                && !source.isCachedBoot();
    }

    /** Returns the record for a new run. A VM that has run before boots from its disks. */
    VmRecord newRun(VmRecord record) {
        note = "";
        return disksWritten ? record.withSpec(record.spec().booting()) : record;
    }

    /** Returns the record for a boot from the disks, after a restore has failed. */
    VmRecord fallBackToBoot(VmRecord record, String why) {
        if (!StartSource.of(record.spec()).mountsDisks()) {
            note = "booted from its disks, because the saved memory cannot be restored: " + why;
        } else if (!StartSource.of(attempt.join().spec()).mountsDisks()) {
            // An image boot has failed, and the disks were prepared for it. A kernel boot leaves the VM's data on them.
            machine.afterRelease(() -> host.unmake(record.name(), false, true));
        }
        host.skipCachedBoot(record.name());
        return record.withSpec(record.spec().booting());
    }

    /** Returns the record's spec with the disks that the VM really has after a failed resize. */
    ResolvedSpec afterFailedResize(VmRecord record, DiskResizeException failure) {
        return failure.actual(record.spec(), previous);
    }

    /** Saves the record and starts the machine. */
    CompletionStage<VmCommand.Booted> start(VmRecord record) {
        CompletionStage<Void> released = machine.takeReleased();
        // Save the new record only after the old disks and networks are gone, so that a crash never pairs it with them.
        CompletionStage<VmRecord> begun =
                writer.idle().thenCompose(done -> released).thenCompose(done -> host.begin(record, !disksWritten));
        attempt = begun.toCompletableFuture();
        boolean reset = resetsVolumes;
        resetsVolumes = false;
        CompletionStage<Void> saved = begun.thenCompose(host::save)
                .thenCompose(done -> reset ? host.refill(record.spec()) : CompletableFuture.completedFuture(null));
        writer.append(saved);
        return saved.thenCombine(begun, (done, actual) -> actual).thenCompose(actual -> host.boot(actual)
                .thenApply(running -> new VmCommand.Booted(running, actual.spec())));
    }
}

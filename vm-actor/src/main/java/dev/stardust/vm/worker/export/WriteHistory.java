package dev.stardust.vm.worker.export;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.ExtentHash;
import dev.stardust.vm.worker.server.DirtyLog;
import dev.stardust.vm.worker.server.HostedMachine;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Knows which pages of a machine have changed since its last snapshot. For that, it keeps the dirty page log running
 * between exports. After any event that the log may have missed, it forgets that snapshot. Not thread-safe.
 */
final class WriteHistory {
    private final HostedMachine vm;
    private DirtyLog log;

    /** Hotplug replaces the spec. A host directory's daemon writes to RAM without the log seeing it. */
    private CreateMachine loggedSpec;

    private DirtyBitmap changed;
    private DirtyBitmap populated;

    /** The export that {@link #changed} refers to, or null. */
    private String export;

    /** The manifest under which the node has stored that export, or with which the RAM was compared; may be null. */
    private String manifest;

    /** The comparison in progress, or null. */
    private ParentComparison comparison;

    WriteHistory(HostedMachine vm) {
        this.vm = vm;
    }

    @SuppressWarnings("ReferenceEquality") // Attaching and detaching a device results in an equal spec.
    private void startLog() {
        if (log == null || !log.isOpen() || vm.spec() != loggedSpec) {
            forget();
            loggedSpec = vm.spec();
            log = vm.claimDirtyLog();
            changed = emptyBitmap();
            populated = emptyBitmap();
        }
    }

    /** Brings the history up to date, and starts the log if necessary. */
    void update() {
        startLog();
        collect(emptyBitmap());
        DirtyBitmap now = findPopulated();
        // QEMU's log does not show the pages that the guest has returned to the host.
        for (long page = populated.nextSet(0); page >= 0; page = populated.nextSet(page + 1)) {
            if (!now.get(page)) {
                changed.set(page);
            }
        }
        populated = now;
    }

    /** Performs a step of {@link BaseExport#COMPARE}, and returns whether it needs the next one. */
    boolean compare(BaseExport.Comparison step) {
        startLog();
        if (step.extents() == null) {
            return beginComparison(step.parent());
        }
        if (comparison == null) {
            return false;
        }
        comparison.add(ExtentHash.decode(step.extents()));
        if (step.last()) {
            comparison.finish(changed);
            comparison = null;
            manifest = step.parent();
        }
        return !step.last();
    }

    private boolean beginComparison(String parent) {
        comparison = null;
        // A hash log reports all pages in the last round, so they must have been copied before the pause.
        if (parent.equals(manifest)
                || isBase(parent)
                || vm.machineAs(LocalMachine.class).logsByHash()) {
            return false;
        }
        update();
        forget();
        changed.clear();
        comparison = new ParentComparison(memory(), populated);
        return true;
    }

    /** Fills an empty bitmap with the pages that were written since the last call. */
    void collect(DirtyBitmap pages) {
        try {
            log.collect(pages);
        } catch (RuntimeException e) {
            forget();
            throw e;
        }
        pages.orInto(changed);
        pages.orInto(populated);
    }

    /** Returns the pages that may hold data, as of the last collection. Reading any other page would allocate it. */
    DirtyBitmap populated() {
        return populated;
    }

    /** Asks the kernel for the pages that may hold data. */
    DirtyBitmap findPopulated() {
        GuestMemory memory = memory();
        DirtyBitmap pages = emptyBitmap();
        if (memory.file() >= 0) {
            TouchedPages.ofFile(memory.file(), memory.sizeBytes(), pages);
            return pages;
        }
        memory.addTouched(pages);
        vm.addBaseData(pages);
        return pages;
    }

    /** Returns the pages that may differ from a saved memory, or empty if they are unknown. */
    Optional<DirtyBitmap> changedSince(String parent) {
        if (parent.equals(manifest)) {
            return Optional.of(changed);
        }
        if (!isBase(parent)) {
            return Optional.empty();
        }
        DirtyBitmap touched = emptyBitmap();
        memory().addTouched(touched);
        return Optional.of(touched);
    }

    /** A base's file is named after its manifest. */
    private boolean isBase(String parent) {
        String base = vm.spec().base();
        return base != null && Path.of(base).getFileName().toString().startsWith(parent + ".mem");
    }

    /** Counts changes from now on. Call it after the last collection of an export, while the guest is paused. */
    void restartAt(String exportId) {
        forget();
        changed.clear();
        export = exportId;
    }

    void stored(String exportId, String manifestId) {
        if (exportId.equals(export)) {
            manifest = manifestId;
        }
    }

    /** Stops the log, unless a later snapshot can use it. */
    void release() {
        if (export == null && log != null) {
            changed = null;
            populated = null;
            log.close();
        }
    }

    private void forget() {
        export = null;
        manifest = null;
        comparison = null;
    }

    private GuestMemory memory() {
        return vm.machineAs(LocalMachine.class).memory();
    }

    private DirtyBitmap emptyBitmap() {
        return DirtyBitmap.forBytes(memory().sizeBytes());
    }
}

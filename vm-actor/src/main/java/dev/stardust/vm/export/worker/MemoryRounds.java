package dev.stardust.vm.export.worker;

import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.disk.BaseExport;
import dev.stardust.vm.worker.HostedMachine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Optional;

/** Pre-copies guest RAM to a file in rounds, using the same dirty page log as live migration. */
final class MemoryRounds implements AutoCloseable {
    private static final int MOST_ROUNDS = 4;

    /** This many pages take about a millisecond to write. */
    private static final int FEW_PAGES = 256;

    private final LocalMachine machine;
    private final WriteHistory history;
    private final MemoryCopy file;
    private final Path windowsFile;
    private final DirtyBitmap pages;

    /** The windows that the file holds, or null if it holds all RAM. See {@link BaseExport#WINDOWS}. */
    private BitSet windows;

    private String exportId;
    private boolean logs;
    private boolean finished;

    /** Prepares a copy that is unrelated to the VM's snapshots. */
    MemoryRounds(HostedMachine vm, Path target) throws IOException {
        this(vm, new WriteHistory(vm), target);
    }

    MemoryRounds(HostedMachine vm, WriteHistory history, Path target) throws IOException {
        this.machine = vm.machineAs(LocalMachine.class);
        this.history = history;
        windowsFile = target.resolveSibling(BaseExport.WINDOWS);
        Files.deleteIfExists(windowsFile);
        pages = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        file = new MemoryCopy(target, machine.memory());
    }

    /** Pre-copies all RAM. */
    void preCopy() throws IOException {
        preCopy(null, null);
    }

    /**
     * Copies RAM while the guest runs, then repeats for the dirty pages as long as each round halves them.
     *
     * @param id see {@link BaseExport#ID}; may be null
     * @param parent see {@link BaseExport#PARENT}; may be null
     */
    void preCopy(String id, String parent) throws IOException {
        exportId = id;
        history.update();
        logs = true;
        Optional<DirtyBitmap> changed = Optional.ofNullable(parent).flatMap(history::changedSince);
        if (changed.isPresent()) {
            windows = new BitSet();
            addWindows(changed.get());
        } else {
            history.populated().orInto(pages);
        }
        copy();
        // A second pass faults in the file mapping, which would otherwise happen during the pause.
        collect();
        if (windows == null) {
            machine.memory().addTouched(pages);
        } else {
            file.addWritten(pages);
        }
        long copied = copy();
        long before = Long.MAX_VALUE;
        for (int round = 0; round < MOST_ROUNDS && copied > FEW_PAGES && copied < before / 2; round++) {
            before = copied;
            collect();
            copied = copy();
        }
    }

    private void collect() {
        history.collect(pages);
        if (windows != null) {
            addWindows(pages);
        }
    }

    /** A chunk is replaced as a whole, so the file needs the neighbors of a changed page too. */
    private void addWindows(DirtyBitmap changed) {
        long page = changed.nextSet(0);
        while (page >= 0) {
            int window = (int) (page / PageRuns.WINDOW_PAGES);
            long first = (long) window * PageRuns.WINDOW_PAGES;
            long end = first + PageRuns.WINDOW_PAGES;
            if (!windows.get(window)) {
                windows.set(window);
                for (long neighbor = first; neighbor < end; neighbor++) {
                    if (history.populated().get(neighbor)) {
                        pages.set(neighbor);
                    }
                }
            }
            page = changed.nextSet(end);
        }
    }

    /** Selects the remaining pages while the guest is paused. The following {@link #copy} does not call the machine. */
    void selectFinalPages() {
        finished = true;
        if (!logs) {
            history.findPopulated().orInto(pages);
            return;
        }
        collect();
        if (machine.logsByHash()) {
            if (machine.memory().file() >= 0) {
                file.addWritten(pages); // The hash log may miss a page that the guest has since released.
            }
        } else if (exportId != null) {
            history.restartAt(exportId);
        }
    }

    boolean isFinished() {
        return finished;
    }

    /** Records which windows an incremental copy holds. Call it after the last round. */
    void writeWindows() throws IOException {
        if (windows != null) {
            Files.write(windowsFile, windows.toByteArray());
        }
    }

    long copy() throws IOException {
        long count = pages.cardinality();
        file.copy(pages);
        pages.clear();
        return count;
    }

    /** Aborts the current round. Thread-safe. */
    void abandon() {
        file.fail("the VM stopped during the export");
    }

    @Override
    public void close() {
        file.close();
        history.release();
    }
}

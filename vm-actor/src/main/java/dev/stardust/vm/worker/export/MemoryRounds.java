package dev.stardust.vm.worker.export;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.server.HostedMachine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Pre-copies guest RAM to a file in rounds, using the same dirty page log as live migration. */
final class MemoryRounds implements AutoCloseable {
    private static final int MOST_ROUNDS = 4;

    /** This many pages take about a millisecond to write. */
    private static final int FEW_PAGES = 256;

    private final LocalMachine machine;
    private final WriteHistory history;
    private final MemoryCopy file;
    private final Path directory;
    private final DirtyBitmap pages;

    /** The part of RAM that the file holds, or null if it holds all RAM. */
    private ChangedMemory changes;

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
        directory = target.getParent();
        Files.deleteIfExists(directory.resolve(BaseExport.WINDOWS));
        pages = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        file = new MemoryCopy(target, machine.memory());
    }

    /** Pre-copies all RAM. */
    void preCopy() throws IOException {
        preCopy(null, null, 0);
    }

    /**
     * Copies RAM while the guest runs, then repeats for the dirty pages as long as each round halves them.
     *
     * @param id see {@link BaseExport#ID}; may be null
     * @param parent see {@link BaseExport#PARENT}; may be null
     * @param maxPages see {@link BaseExport#MAX_PAGES}
     */
    void preCopy(String id, String parent, long maxPages) throws IOException {
        exportId = id;
        history.update();
        logs = true;
        Optional<DirtyBitmap> changed = Optional.ofNullable(parent).flatMap(history::changedSince);
        if (changed.isPresent()) {
            changes = new ChangedMemory(maxPages);
            changes.add(changed.get(), history.populated(), pages);
        } else {
            history.populated().orInto(pages);
        }
        copy();
        // A second pass faults in the file mapping, which would otherwise happen during the pause.
        collect();
        if (changes == null) {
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
        if (changes != null) {
            changes.add(pages, history.populated(), pages);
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

    /** Records which part of RAM an incremental copy holds. Call it after the last round. */
    void writeChanges() throws IOException {
        if (changes != null) {
            changes.write(directory);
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

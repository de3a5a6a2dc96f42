package dev.stardust.vm.export;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.qemu.QemuMachine;
import java.io.IOException;
import java.nio.file.Path;

/** Pre-copies guest RAM to a file in rounds, using the same dirty page log as live migration. */
final class MemoryRounds implements AutoCloseable {
    private static final int MOST_ROUNDS = 4;

    /** This many pages take about a millisecond to write. */
    private static final int FEW_PAGES = 256;

    private final LocalMachine machine;
    private final boolean ofBase;
    private final MemoryCopy file;
    private final DirtyBitmap pages;
    private boolean logs;
    private boolean finished;

    /** @param ofBase whether the VM started from a base, so that untouched pages may hold data */
    MemoryRounds(LocalMachine machine, boolean ofBase, Path target) throws IOException {
        this.machine = machine;
        this.ofBase = ofBase;
        pages = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        file = new MemoryCopy(target, machine.memory());
    }

    /** Copies all RAM while the guest runs, then repeats for the dirty pages as long as each round halves them. */
    void preCopy() throws IOException {
        machine.startDirtyLog();
        logs = true;
        machine.collectDirty(pages);
        chooseAll();
        copy();
        // A second pass faults in the file mapping, which would otherwise happen during the pause.
        machine.collectDirty(pages);
        machine.memory().addTouched(pages);
        long copied = copy();
        long before = Long.MAX_VALUE;
        for (int round = 0; round < MOST_ROUNDS && copied > FEW_PAGES && copied < before / 2; round++) {
            before = copied;
            machine.collectDirty(pages);
            copied = copy();
        }
    }

    /** Selects the remaining pages while the guest is paused. The following {@link #copy} does not call the machine. */
    void selectFinalPages() {
        finished = true;
        if (logs) {
            machine.collectDirty(pages);
            if (!ofBase && machine instanceof QemuMachine qemu && qemu.logsByHash()) {
                file.addWritten(pages); // The hash log may miss a page that the guest has since released.
            }
        } else {
            chooseAll();
        }
    }

    boolean isFinished() {
        return finished;
    }

    private void chooseAll() {
        if (ofBase) {
            pages.setAll();
        } else {
            machine.memory().addTouched(pages); // Reading untouched pages would allocate them.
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
        if (logs) {
            machine.stopDirtyLog();
        }
    }
}

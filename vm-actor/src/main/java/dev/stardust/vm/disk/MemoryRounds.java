package dev.stardust.vm.disk;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.qemu.QemuMachine;
import java.io.IOException;
import java.nio.file.Path;

/** A guest's RAM on its way into a file, by the log of written pages that migrations go by. */
final class MemoryRounds implements AutoCloseable {
    private static final int MOST_ROUNDS = 4;

    /** Written in about a millisecond. */
    private static final int FEW_PAGES = 256;

    private final LocalMachine machine;
    private final boolean ofBase;
    private final MemoryCopy file;
    private final DirtyBitmap pages;
    private boolean logs;
    private boolean finished;

    /** @param ofBase whether pages that it has not touched may hold something */
    MemoryRounds(LocalMachine machine, boolean ofBase, Path target) throws IOException {
        this.machine = machine;
        this.ofBase = ofBase;
        pages = DirtyBitmap.forBytes(machine.memory().sizeBytes());
        file = new MemoryCopy(target, machine.memory());
    }

    /** While the guest runs: all of it, and then what it wrote meanwhile for as long as that becomes much less. */
    void ahead() throws IOException {
        machine.startDirtyLog();
        logs = true;
        machine.collectDirty(pages);
        chooseAll();
        copy();
        // Once more maps the file, which would else be done while the guest stands still.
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

    /** While it stands still: finds the rest, for a {@link #copy} that asks nothing of the machine. */
    void chooseLast() {
        finished = true;
        if (logs) {
            machine.collectDirty(pages);
            if (!ofBase && machine instanceof QemuMachine qemu && qemu.logsByHash()) {
                file.addWritten(pages); // Its log may never have seen a page that the guest has given back since.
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
            machine.memory().addTouched(pages); // To read the others would take memory for them.
        }
    }

    long copy() throws IOException {
        long count = pages.cardinality();
        file.copy(pages);
        pages.clear();
        return count;
    }

    /** Ends a round that is under way soon; for any thread. */
    void abandon() {
        file.fail("it ended meanwhile");
    }

    @Override
    public void close() {
        file.close();
        if (logs) {
            machine.stopDirtyLog();
        }
    }
}

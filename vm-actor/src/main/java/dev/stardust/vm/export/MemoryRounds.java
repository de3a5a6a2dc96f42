package dev.stardust.vm.export;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.TouchedPages;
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
    private final String base;
    private final MemoryCopy file;
    private final DirtyBitmap pages;
    private boolean logs;
    private boolean finished;

    /** @param base the file that the RAM started from, or null */
    MemoryRounds(LocalMachine machine, String base, Path target) throws IOException {
        this.machine = machine;
        this.base = base;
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
            if (base == null && machine instanceof QemuMachine qemu && qemu.logsByHash()) {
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
        machine.memory().addTouched(pages); // Reading untouched pages would allocate them.
        if (base == null) {
            return;
        }
        try {
            int fd = Libc.open(base, OpenFlags.READ_ONLY);
            try {
                TouchedPages.ofFile(fd, machine.memory().sizeBytes(), pages);
            } finally {
                Libc.C.close(fd);
            }
        } catch (NativeException deleted) {
            pages.setAll();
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

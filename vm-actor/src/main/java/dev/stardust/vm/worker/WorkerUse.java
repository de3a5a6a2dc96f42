package dev.stardust.vm.worker;

import java.nio.file.Path;

/**
 * What a worker is for, which decides what it may do.
 *
 * @param only the one VM that it holds, or null for a worker that VMs share
 * @param qemu whether its VMs are processes of QEMU
 * @param spare whether it is for the next VM like that one
 */
public record WorkerUse(CreateMachine only, boolean qemu, boolean spare) {
    private static final String STRICT = "strict-";
    private static final String QEMU = "q-";
    private static final String KVM = "w-";

    /** One that is needed now. */
    public WorkerUse(CreateMachine only, boolean qemu) {
        this(only, qemu, false);
    }

    /** Whether its VM starts sooner than a worker does, and needs no files but those in its folder. */
    boolean takesSpare() {
        return only != null
                && only.base() != null
                && !only.arrives()
                && only.disks().stream()
                        .allMatch(disk -> Path.of(disk.extents()).startsWith(only.folder()));
    }

    /** Whether a spare one for this has the rights that the other needs. */
    boolean isLike(WorkerUse other) {
        return only.qemu() == other.only.qemu()
                && only.devices().connects() == other.only.devices().connects()
                && WorkerSettings.heap(this).equals(WorkerSettings.heap(other));
    }

    /** For a VM, alone or with others of its kind. */
    static WorkerUse of(CreateMachine vm, boolean strict) {
        return new WorkerUse(strict ? vm : null, vm.qemu() != null);
    }

    /** What the names of such workers' folders begin with. */
    String prefix() {
        if (only != null) {
            return STRICT;
        }
        return qemu ? QEMU : KVM;
    }

    static boolean isStrict(String worker) {
        return worker.startsWith(STRICT);
    }

    static boolean isOfQemu(String worker) {
        return worker.startsWith(QEMU);
    }
}

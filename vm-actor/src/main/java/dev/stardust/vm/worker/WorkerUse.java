package dev.stardust.vm.worker;

import java.nio.file.Path;

/**
 * What a worker is for, which decides what it may do.
 *
 * @param only the one VM that it holds, or null for a worker that VMs share
 * @param qemu whether its VMs are processes of QEMU
 * @param spare whether it is for the next VM like that one
 * @param fenced whether it ends with its host's lease
 */
public record WorkerUse(CreateMachine only, boolean qemu, boolean spare, boolean fenced) {
    private static final String FENCED = "f-";
    private static final String STRICT = "strict-";
    private static final String QEMU = "q-";
    private static final String KVM = "w-";

    /** One that lives on whatever becomes of its host's lease. */
    public WorkerUse(CreateMachine only, boolean qemu, boolean spare) {
        this(only, qemu, spare, false);
    }

    /** One that is needed now. */
    public WorkerUse(CreateMachine only, boolean qemu) {
        this(only, qemu, false);
    }

    /** Whether its VM starts sooner than a worker does, and needs no files but those in its folder. */
    boolean takesSpare() {
        return only != null
                && !fenced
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
        return (only != null ? STRICT : qemu ? QEMU : KVM) + (fenced ? FENCED : "");
    }

    /** The same that ends with its host's lease. */
    WorkerUse behindFence() {
        return new WorkerUse(only, qemu, spare, true);
    }

    /** Whether the worker of that name does. */
    public static boolean isFenced(String worker) {
        return worker.contains("-" + FENCED);
    }

    static boolean isStrict(String worker) {
        return worker.startsWith(STRICT);
    }

    static boolean isOfQemu(String worker) {
        return worker.startsWith(QEMU);
    }
}

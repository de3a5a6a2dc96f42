package dev.stardust.vm.worker.client;

import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.worker.protocol.CreateMachine;

/**
 * Describes what a worker will run, which determines its sandbox rules.
 *
 * @param only the VM of a dedicated worker, or null for a shared or a spare worker
 * @param qemu whether its VMs run in QEMU processes
 * @param spare the kind of VM that a spare worker waits for, otherwise null
 * @param fenced whether it is killed when its host's lease expires
 * @param takesOver whether it continues a running VM, which does not have all devices of {@code only} yet
 */
public record WorkerUse(CreateMachine only, boolean qemu, SpareKind spare, boolean fenced, boolean takesOver) {
    private static final String FENCED = "f-";
    private static final String STRICT = "strict-";
    private static final String QEMU = "q-";
    private static final String KVM = "w-";

    /** Describes a shared worker. */
    static WorkerUse shared(boolean qemu, boolean fenced) {
        return new WorkerUse(null, qemu, null, fenced, false);
    }

    /** Describes the dedicated worker of a VM. */
    static WorkerUse dedicated(CreateMachine vm, boolean fenced, boolean takesOver) {
        return new WorkerUse(vm, vm.hypervisor().has(Capability.CHILD_PROCESS), null, fenced, takesOver);
    }

    /** Describes a dedicated worker whose VM is not known yet. */
    static WorkerUse spare(SpareKind kind) {
        return new WorkerUse(null, kind.qemu() != null, kind, kind.fenced(), false);
    }

    boolean isShared() {
        return only == null && spare == null;
    }

    /** Whether a spare worker can get all the access and the heap that the VM needs. */
    boolean takesSpare() {
        // The saves of persistent memory may be on another file system, where no placeholder is.
        return only.persistent() == null
                && WorkerAccess.of(only).volumes().size() <= Placeholders.SPARE_VOLUMES
                && WorkerSettings.fitsSpare(this);
    }

    /** Returns the prefix of the worker's directory name. */
    String prefix() {
        return (!isShared() ? STRICT : qemu ? QEMU : KVM) + (fenced ? FENCED : "");
    }

    /** Whether the worker of that name is fenced. */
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

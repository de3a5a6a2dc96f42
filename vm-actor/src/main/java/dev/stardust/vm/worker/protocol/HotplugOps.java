package dev.stardust.vm.worker.protocol;

import dev.stardust.hypervisor.machine.MachineLayout;
import java.util.List;

/** The worker operations that change a running machine. Each returns a {@link Status}. */
public final class HotplugOps {
    /** Applies a {@link Change}. */
    public static final String CHANGE = "hotplugChange";

    /** Waits for a change in progress. */
    public static final String STATUS = "hotplugStatus";

    /** Notifies the guest that the disk with the argument {@code serial} has grown. */
    public static final String DISK_GREW = "hotplugDiskGrew";

    private HotplugOps() {}

    /**
     * The hardware after a change. At most one vCPU or slot may differ, so that the change either happens or does not.
     */
    public record Change(List<DiskFiles> disks, Devices devices, MachineLayout layout, long timeoutMs) {}

    /**
     * The hardware that a machine has.
     *
     * @param disks the serial numbers of its open disks, in order
     * @param pluggedMib the memory that the guest has plugged on each NUMA node
     */
    public record Status(MachineLayout layout, List<String> disks, List<Integer> pluggedMib, int balloonMib) {}
}

package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.time.Duration;

/**
 * Changes the hardware of a running machine that has a {@link MachineLayout}. Methods block, and throw {@link
 * MachineException}. The caller makes one change at a time, and none during a snapshot or a migration.
 *
 * @param <P> the hypervisor's type for a device other than a disk
 */
public interface Hotplug<P> {
    /** Adds a vCPU and notifies the guest. */
    void addCpu(int cpu);

    /**
     * Removes a vCPU that the guest has taken offline.
     *
     * @return false if the guest did not eject the vCPU in time, or the hypervisor cannot remove vCPUs. The vCPU then
     *     stays present
     */
    boolean removeCpu(int cpu, Duration timeout);

    /** Attaches the virtio-mem device of a NUMA node. It is never detached. */
    void addMemoryDevice(int node, int slot);

    /** Asks the guest to use this much of a node's region. Memory that the guest unplugs returns to the host. */
    void requestMemory(int node, int mib);

    /** Returns how much of a node's region the guest has plugged. */
    int pluggedMib(int node);

    /** Returns how much memory the guest has put into its balloon. */
    int balloonMib();

    /** Attaches a disk. If this succeeds, the machine owns the backend. */
    void addDisk(int slot, MachineSpec.Disk disk, BlockBackend backend);

    /** Notifies the guest that the backend of a disk has grown. */
    void diskGrew(String serial);

    /** Attaches a device. If this succeeds, the machine owns it. */
    void addDevice(int slot, P device);

    /**
     * Asks the guest to release a device, and detaches it. A disk's backend is flushed and belongs to the caller again.
     * Any other device is closed.
     *
     * @param device its key in {@link MachineLayout#slots}
     * @return false if the guest did not release the device in time. It then stays attached: if the guest ejects it
     *     later, it is offered again
     */
    boolean remove(String device, Duration timeout);
}

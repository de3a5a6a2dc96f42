package dev.stardust.hypervisor.machine;

import java.util.List;
import java.util.concurrent.CompletionStage;

/**
 * The control interface of one virtual machine, which runs either in this process ({@code KvmMachine}) or in a worker
 * process. All methods return immediately. The returned stage completes when the operation is done, or fails with a
 * {@link MachineException} that has a user-readable message.
 */
public interface Machine {
    /** Returns the VM's name. */
    String name();

    /** Starts a new machine or resumes a paused one. Does nothing if it is already running. */
    CompletionStage<Void> resume();

    /** Stops all vCPUs and drains the devices; afterwards guest memory and disks do not change. */
    CompletionStage<Void> pause();

    /** Asks the guest's operating system to shut down. Use {@link #status} to see whether it does. */
    CompletionStage<Void> pressPowerButton();

    /** Saves the device and vCPU state of a paused machine, without its memory. */
    CompletionStage<MachineState> saveState();

    /** Returns the machine's current status. */
    CompletionStage<MachineStatus> status();

    /** Returns a report for each virtio device, in slot order. */
    CompletionStage<List<DeviceReport>> devices();

    /**
     * Changes a device's settings at run time, such as the balloon target. Fails if there is no such device.
     *
     * @param device the name in the device's report
     * @param numbers device-specific values; see {@link dev.stardust.hypervisor.virtio.VirtioDevice#tell}
     */
    CompletionStage<Void> tell(String device, long... numbers);

    /** Stops the machine, flushes its disks and releases all its resources. */
    CompletionStage<Void> destroy();
}

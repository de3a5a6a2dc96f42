package dev.stardust.hypervisor.boot;

import java.util.List;

/**
 * The variable part of the hardware that the ACPI tables describe. The serial port, the power controller and the panic
 * port are omitted, because they have fixed ports in every machine.
 *
 * @param vcpus the initial number of vCPUs; their APIC ids start at 0
 * @param maxVcpus the maximum number of vCPUs, 1 to {@value #MAX_VCPUS}
 * @param virtio the virtio-mmio devices in order
 * @param eventGsi the interrupt for the power controller's events
 * @param legacy whether the machine uses the PC interrupt controllers and timer (8259, 8254) and the fixed ACPI
 *     registers ({@link dev.stardust.hypervisor.platform.PmRegisters})
 * @param hotplug the hardware that can change, or null. If set, it determines the APIC ids and the present vCPUs
 */
public record AcpiPlatform(
        int vcpus, int maxVcpus, List<VirtioSlot> virtio, int eventGsi, boolean legacy, AcpiHotplug hotplug) {
    /** The maximum number of vCPUs. APIC ids have 8 bits, and the IOAPIC and broadcast use one id each. */
    public static final int MAX_VCPUS = 254;

    /**
     * A virtio-mmio device.
     *
     * @param address guest-physical address of its registers, below 4 GiB
     * @param sizeBytes size of its registers
     * @param gsi its interrupt, an edge
     */
    public record VirtioSlot(long address, long sizeBytes, int gsi) {}

    public AcpiPlatform {
        virtio = List.copyOf(virtio);
        if (vcpus < 1 || vcpus > maxVcpus || maxVcpus > MAX_VCPUS) {
            throw new IllegalArgumentException("invalid vCPU count " + vcpus + " with a maximum of " + maxVcpus
                    + ": the ACPI tables support 1 to " + MAX_VCPUS);
        }
    }

    /** Describes a machine with fixed hardware. */
    public AcpiPlatform(int vcpus, int maxVcpus, List<VirtioSlot> virtio, int eventGsi, boolean legacy) {
        this(vcpus, maxVcpus, virtio, eventGsi, legacy, null);
    }

    AcpiHotplug.Cpu cpu(int index) {
        return hotplug == null
                ? new AcpiHotplug.Cpu(index, 0, index < vcpus)
                : hotplug.cpus().get(index);
    }

    /** Returns whether a device shares its interrupt with another, or may do so later. */
    boolean sharesInterrupt(VirtioSlot slot) {
        return hotplug != null
                || virtio.stream().filter(other -> other.gsi() == slot.gsi()).count() > 1;
    }
}

package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import java.nio.file.Path;
import java.util.List;

/**
 * The hardware configuration of a virtual machine. The open disk backends are passed separately when the machine is
 * created, in the order of {@code disks}.
 *
 * @param name the VM's name; vCPU threads are called {@code vcpu<n>-<name>}, truncated to 15 bytes
 * @param memoryMib guest RAM at boot in MiB
 * @param vcpus number of vCPUs at boot
 * @param cpu the CPU model that the guest sees
 * @param boot the kernel or BIOS to boot, or null if a saved state will be restored
 * @param base a file of exactly {@link #mappedMib} MiB that is mapped copy-on-write as RAM, or null for zeroed RAM
 * @param serialLog the file that the guest's serial output is appended to
 * @param console the Unix socket for interactive access to the serial port, or null for none
 * @param disks the disks in order
 * @param layout the current hotplug state, or null if the hardware is fixed
 * @param features the CPU features that the guest may see, or null for all that {@code cpu} has on this host
 */
public record MachineSpec(
        String name,
        int memoryMib,
        int vcpus,
        CpuTemplate cpu,
        BootSpec boot,
        Path base,
        Path serialLog,
        Path console,
        List<Disk> disks,
        MachineLayout layout,
        CpuFeatureSet features) {
    public MachineSpec {
        disks = List.copyOf(disks);
    }

    /** Creates a spec with fixed hardware. */
    public MachineSpec(
            String name,
            int memoryMib,
            int vcpus,
            CpuTemplate cpu,
            BootSpec boot,
            Path base,
            Path serialLog,
            Path console,
            List<Disk> disks) {
        this(name, memoryMib, vcpus, cpu, boot, base, serialLog, console, disks, null, null);
    }

    /** Returns a copy with the given hotplug state. */
    public MachineSpec withLayout(MachineLayout other) {
        return new MachineSpec(name, memoryMib, vcpus, cpu, boot, base, serialLog, console, disks, other, features);
    }

    /** Returns the size of the RAM's mapping: the boot RAM and the virtio-mem regions. */
    public int mappedMib() {
        return memoryMib + (layout == null ? 0 : layout.totalHeadroomMib());
    }

    /** Returns a spec with one vCPU, the host's CPU model, and no kernel, base or disks. */
    public static MachineSpec of(String name, int memoryMib, Path serialLog) {
        return new MachineSpec(name, memoryMib, 1, CpuTemplate.HOST, null, null, serialLog, null, List.of());
    }

    /** Returns a copy with the given vCPU count and CPU model. */
    public MachineSpec withCpus(int count, CpuTemplate template) {
        return new MachineSpec(
                name, memoryMib, count, template, boot, base, serialLog, console, disks, layout, features);
    }

    /** Returns a copy with the given boot configuration. */
    public MachineSpec withBoot(BootSpec start) {
        return new MachineSpec(name, memoryMib, vcpus, cpu, start, base, serialLog, console, disks, layout, features);
    }

    /** Returns a copy whose RAM starts from the given base file. */
    public MachineSpec withBase(Path file) {
        return new MachineSpec(name, memoryMib, vcpus, cpu, boot, file, serialLog, console, disks, layout, features);
    }

    /** Returns a copy with the given console socket. */
    public MachineSpec withConsole(Path socket) {
        return new MachineSpec(name, memoryMib, vcpus, cpu, boot, base, serialLog, socket, disks, layout, features);
    }

    /** Returns a copy with the given disks. */
    public MachineSpec withDisks(List<Disk> list) {
        return new MachineSpec(name, memoryMib, vcpus, cpu, boot, base, serialLog, console, list, layout, features);
    }

    /**
     * The settings of one virtio-blk disk.
     *
     * @param serial the serial number that the guest sees, at most 20 bytes of ASCII
     * @param readOnly whether writes are refused
     * @param limit the disk's I/O rate limit
     */
    public record Disk(String serial, boolean readOnly, RateLimit limit) {
        /** Creates a disk without a rate limit. */
        public Disk(String serial, boolean readOnly) {
            this(serial, readOnly, RateLimit.NONE);
        }
    }
}

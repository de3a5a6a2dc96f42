package dev.stardust.vm.machine;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.spec.FastBoot;
import dev.stardust.vm.spec.Hardware;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ImageBoot;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ResolvedSpec.Nic;
import dev.stardust.vm.state.StartSource;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * Computes the cache keys of cached boots. A key is a hash of everything that a Linux guest has seen when it is saved.
 */
public final class BootKey {
    /** Increase this whenever the same spec starts to produce a different machine. */
    private static final int VERSION = 1;

    private BootKey() {}

    /** The hashed input. The component names are part of the key. */
    private record Input(
            int version,
            String machine,
            int memoryMib,
            Object cpus,
            String kernel,
            String initrd,
            String words,
            List<String> disks,
            List<?> networks,
            Object devices) {
        String hash() {
            return Blake3.hash(Json.write(this).getBytes(StandardCharsets.UTF_8))
                    .hex();
        }
    }

    /** Returns the key of the same boot during an upgrade from 0.4, when QEMU guests have no port for their output. */
    public static String withoutOutputPort(String key) {
        return (key.startsWith(StartSource.KERNEL_BOOT_PREFIX) ? StartSource.KERNEL_BOOT_PREFIX : "")
                + Blake3.hash((key + " without output port").getBytes(StandardCharsets.UTF_8))
                        .hex();
    }

    /** Returns whether the VM's settings allow any cached boot. */
    private static boolean isCacheable(ResolvedSpec spec) {
        return StartSource.of(spec).isColdBoot()
                && HostSystem.IS_LINUX
                && spec.linux() != null
                && spec.linux().initrd() == null
                && spec.hypervisor().driver().has(Capability.SAVE_MEMORY)
                && FastBoot.CACHED_BOOT_STATE.isOn(spec.boot())
                && spec.extras().folders().isEmpty()
                && spec.extras().persistentMemory() == null
                && spec.extras().cd() == null;
    }

    /** Returns whether the VM may share a kernel boot, and thus its kernel's address layout, with VMs of other images. */
    public static boolean sharesKernel(ResolvedSpec spec) {
        return isCacheable(spec) && !spec.strict();
    }

    /** Returns the key of the boot that is saved before any disk is read. The VM must {@link #sharesKernel share it}. */
    public static String ofKernel(ResolvedSpec spec, String machine) throws IOException {
        MachineOptions extras = spec.extras();
        Input seen = new Input(
                VERSION,
                machine,
                spec.memoryMib(),
                spec.cpus(),
                spec.linux().kernel().manifest(),
                LinuxFiles.initrdName(spec.linux()) + " " + LinuxFiles.nfsRole(spec),
                KernelCommandLine.waiting(spec),
                List.of(Integer.toString(HostDisks.serials(spec).size())),
                // QEMU's device has other features on a tap than on its user network.
                spec.networks().stream()
                        .map(nic -> nic.mtu() + (nic.usesNat() ? " nat" : " tap"))
                        .toList(),
                MachineOptions.builder()
                        .devices(extras.devices())
                        .shape(extras.shape())
                        .hardware(withoutVolumeNames(spec))
                        .build());
        return StartSource.KERNEL_BOOT_PREFIX + seen.hash();
    }

    /** The serial number of a volume follows from its name, which the guest has not read yet. */
    private static Hardware withoutVolumeNames(ResolvedSpec spec) {
        Hardware hardware = spec.extras().hardware();
        if (hardware == null) {
            return null;
        }
        List<String> serials = HostDisks.serials(spec);
        Map<String, Integer> slots = new TreeMap<>();
        MachineLayout layout = hardware.layout();
        layout.slots()
                .forEach((device, slot) ->
                        slots.put(serials.contains(device) ? Shape.disk(serials.indexOf(device)) : device, slot));
        return hardware.withLayout(
                new MachineLayout(layout.maxCpus(), layout.cpus(), layout.headroomMib(), layout.addedMib(), slots));
    }

    /** Whether the guest can mount its root before it sees its volumes, which come after all its own disks. */
    private static boolean canDeferVolumes(ResolvedSpec spec) {
        return sharesKernel(spec)
                && !spec.extras().usesNfs()
                && spec.extras().shape().detached().isEmpty();
    }

    /**
     * Returns the key of the boot that is saved with the root mounted, before any volume is read. Empty if that boot cannot
     * be shared, for example because the VM has a fixed address.
     */
    public static Optional<String> of(ResolvedSpec spec, HypervisorChoice hypervisors) throws IOException {
        ImageLinux linux = spec.linux();
        boolean cluster = spec.clusterInterface().isPresent();
        List<VolumeMount> volumes = spec.extras().volumes();
        if (!isCacheable(spec)
                || !(linux.init() == null || linux.init().equals(ImageBoot.AGENT))
                || !spec.extras().shares().isEmpty()
                || (!volumes.isEmpty() && !canDeferVolumes(spec))
                || spec.extras().replicatesDisks()
                || ((cluster || !hypervisors.choose(spec).has(Capability.USER_NETWORK))
                        && KernelCommandLine.hasOwnAddress(spec))
                || spec.networks().stream().anyMatch(nic -> nic.bridge() != null || nic.mac() != null)) {
            return Optional.empty();
        }
        // QEMU's device has other features on a tap than on its user network.
        String address = cluster ? "cluster" : GuestAddresses.QEMU_ADDRESS;
        Input seen = new Input(
                VERSION,
                // The boots of other VMs may descend from a kernel boot.
                hypervisors.machine(spec) + (spec.strict() ? " strict" : ""),
                spec.memoryMib(),
                spec.cpus(),
                linux.kernel().manifest(),
                LinuxFiles.initrdName(linux),
                KernelCommandLine.withoutIdentity(spec, spec.networks().isEmpty() ? null : address),
                Stream.concat(
                                spec.disks().stream().map(disk -> disk.manifest() + (disk.readOnly() ? " ro" : "")),
                                volumes.stream().map(volume -> "volume"))
                        .toList(),
                spec.networks().stream().map(Nic::mtu).toList(),
                volumes.isEmpty()
                        ? spec.extras().withoutHostSettings()
                        : spec.withHardware(withoutVolumeNames(spec))
                                .withVolumes(List.of())
                                .extras()
                                .withoutHostSettings());
        return Optional.of(seen.hash());
    }
}

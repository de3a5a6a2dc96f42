package dev.stardust.vm.start;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.catalog.ImageBoot;
import dev.stardust.vm.catalog.ImageLinux;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.ResolvedSpec.Nic;
import dev.stardust.vm.catalog.StartSource;
import dev.stardust.vm.driver.Capability;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.spec.FastBoot;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;

/**
 * Computes the cache key of a cached boot: a hash of everything that a Linux guest sees until its guest agent first
 * responds. VMs with the same key can resume from the same cached boot.
 *
 * <p>Internal: not part of the supported API.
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
            List<Integer> networks,
            Object devices) {}

    /**
     * Returns the VM's key, or empty if its boot cannot be shared, for example because it has volumes or a fixed
     * address.
     */
    public static Optional<String> of(ResolvedSpec spec, HypervisorChoice hypervisors) throws IOException {
        ImageLinux linux = spec.linux();
        boolean cluster = spec.clusterInterface().isPresent();

        if (!StartSource.of(spec).isColdBoot()
                || !HostSystem.IS_LINUX
                || linux == null
                || !spec.hypervisor().driver().has(Capability.SAVE_MEMORY)
                || !FastBoot.CACHED_BOOT_STATE.isOn(spec.boot())
                || linux.initrd() != null
                || !(linux.init() == null || linux.init().equals(ImageBoot.AGENT))
                || spec.extras().mounts()
                || spec.extras().replicatesDisks()
                || spec.extras().persistentMemory() != null
                || spec.extras().cd() != null
                || ((cluster || !hypervisors.choose(spec).has(Capability.USER_NETWORK))
                        && KernelCommandLine.hasOwnAddress(spec))
                || spec.networks().stream().anyMatch(nic -> nic.bridge() != null || nic.mac() != null)) {
            return Optional.empty();
        }
        // QEMU's device has other features on a tap than on its user network.
        String address = cluster ? "cluster" : GuestAddresses.QEMU_ADDRESS;
        Input seen = new Input(
                VERSION,
                hypervisors.machine(spec),
                spec.memoryMib(),
                spec.cpus(),
                linux.kernel().manifest(),
                LinuxFiles.initrdName(linux),
                KernelCommandLine.withoutIdentity(spec, spec.networks().isEmpty() ? null : address),
                spec.disks().stream()
                        .map(disk -> disk.manifest() + (disk.readOnly() ? " ro" : ""))
                        .toList(),
                spec.networks().stream().map(Nic::mtu).toList(),
                spec.extras().withoutHostSettings());
        return Optional.of(
                Blake3.hash(Json.write(seen).getBytes(StandardCharsets.UTF_8)).hex());
    }
}

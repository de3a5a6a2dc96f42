package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.catalog.ImageBoot;
import dev.stardust.vm.catalog.ImageLinux;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.ResolvedSpec.Nic;
import dev.stardust.vm.qemu.Accelerator;
import dev.stardust.vm.qemu.QemuSupport;
import dev.stardust.vm.spec.FastBoot;
import dev.stardust.vm.spec.Hypervisor;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;

/** Tells which VMs are the same until their agent answers: all that their Linux sees of them up to then. */
final class BootKey {
    /** Changes with whatever makes other machines of the same specs. */
    private static final int VERSION = 1;

    /** Boots cached under the name "kvm" saw an invariant TSC, and are not reused. */
    private static final String OWN_MACHINE = "kvm-2";

    private BootKey() {}

    /** What the guest sees. */
    private record Seen(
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

    /** That of a VM; empty if it sees what is its own, such as its volumes or its address. */
    static Optional<String> of(ResolvedSpec spec, Hypervisors hypervisors) throws IOException {
        ImageLinux linux = spec.linux();
        boolean qemu = linux != null && hypervisors.choose(spec) == Hypervisor.QEMU;
        if (spec.base() != null
                || !HostSystem.IS_LINUX
                || linux == null
                || !FastBoot.CACHED_BOOT_STATE.isOn(spec.boot())
                || linux.initrd() != null
                || !(linux.init() == null || linux.init().equals(ImageBoot.AGENT))
                || spec.extras().mounts()
                || spec.extras().cd() != null
                || (!qemu && LinuxWords.hasOwnAddress(spec))
                || spec.networks().stream().anyMatch(nic -> nic.bridge() != null || nic.mac() != null)) {
            return Optional.empty();
        }
        Seen seen = new Seen(
                VERSION,
                machine(qemu, hypervisors.qemu()),
                spec.memoryMib(),
                spec.cpus(),
                linux.kernel().manifest(),
                LinuxFiles.initrdName(linux),
                LinuxWords.ofAny(spec, spec.networks().isEmpty() ? null : LinuxWords.QEMU_ADDRESS),
                spec.disks().stream()
                        .map(disk -> disk.manifest() + (disk.readOnly() ? " ro" : ""))
                        .toList(),
                spec.networks().stream().map(Nic::mtu).toList(),
                spec.extras());
        return Optional.of(
                Blake3.hash(Json.write(seen).getBytes(StandardCharsets.UTF_8)).hex());
    }

    /** A guest that is not emulated sees the host's processor, and what the host's kernel offers of it. */
    private static String machine(boolean ofQemu, QemuSupport qemu) throws IOException {
        if (ofQemu && qemu.accelerator() == Accelerator.TCG) {
            return qemu.machine();
        }
        return (ofQemu ? qemu.machine() : OWN_MACHINE) + "/" + System.getProperty("os.version") + "/"
                + HostFacts.HERE.processor();
    }
}

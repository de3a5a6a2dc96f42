package dev.stardust.vm.start;

import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.catalog.ImageLinux;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.persistence.PersistentDevice;
import dev.stardust.vm.spec.FastBoot;

/**
 * Builds the kernel command line of a Linux guest that boots from an image. The guest agent's parameters are described
 * in docs/internals/formats-agent.md.
 *
 * <p>Internal: not part of the supported API.
 */
public final class KernelCommandLine {

    private static final String ADDRESS = "stardust.ip=";
    private static final String HOST = "stardust.host=";

    /** With more possible CPUs, Linux addresses interrupts physically. */
    private static final int MAX_LOGICAL_APICS = 8;

    /** Parameters for every guest of this node. Tests use them to turn off kernel work that is slow under emulation. */
    public static final String NODE_PARAMETERS = System.getProperty("stardust.guest.cmdline", "");

    private KernelCommandLine() {}

    /**
     * Returns the kernel command line of a VM.
     *
     * @param address the guest's address, gateway and name server on its first interface, "dhcp", or null if
     *     it has no network
     */
    public static String of(ResolvedSpec spec, String address) {
        return of(spec, address, spec.hostName(), spec.id());
    }

    private static String of(ResolvedSpec spec, String address, String host, String id) {
        ImageLinux linux = spec.linux();
        String own = spec.boot().args();
        StringBuilder words = new StringBuilder("console=ttyS0 quiet loglevel=1 panic=-1");
        add(words, HOST, host);
        add(words, "stardust.id=", id);
        if (linux.initrd() != null) {
            add(words, "rdinit=", "/stardust-agent");
            add(words, "root=", linux.root());
            add(words, "rootfstype=", linux.rootType());
            // The agent writes to the root file system before init would remount it writable. Without an fstab, init
            // never does.
            add(words, spec.disks().get(0).readOnly() ? "ro" : "rw", "");
        } else {
            add(words, "stardust.root=", linux.root());
            add(words, "stardust.rootfstype=", linux.rootType());
            add(words, "stardust.init=", linux.init());
            if (spec.disks().get(0).readOnly()) {
                add(words, "stardust.ro", "");
            }
            if (spec.disks().get(0).image() != null) {
                add(words, "stardust.grow", "");
            }
            if (!spec.extras().volumes().isEmpty()) {
                add(words, "stardust.volumes", "");
            }
        }
        if (DaxWindows.sizeBytes(spec) > 0) {
            add(words, "stardust.dax", "");
        }
        if (spec.extras().persistentMemory() != null) {
            add(words, PersistentDevice.of(spec).kernelArguments(), "");
        }
        if (spec.extras().hardware() != null) {
            // Headroom above 4 GiB would make Linux set aside 64 MiB for bounce buffers, which virtio does not use.
            add(words, "swiotlb=", "noforce");
            // Linux would otherwise patch its own code when it gets a second vCPU, which stalls the guest.
            add(words, "noreplace-smp", "");
            MachineLayout layout = spec.extras().hardware().layout();
            if (layout.sockets() > 1 && layout.maxCpus() <= MAX_LOGICAL_APICS) {
                // QEMU's emulated APIC loses logically addressed interrupts for vCPUs that follow an absent one.
                add(words, "possible_cpus=", Integer.toString(MAX_LOGICAL_APICS + 1));
            }
        }
        // Not part of the switch's stored arguments: changing those would restart VMs and void Secure Boot approvals.
        if (FastBoot.SKIP_NONESSENTIAL.isOn(spec.boot()) && !spec.hasSecureBoot()) {
            add(words, "initcall_blacklist=", "ftrace_check_for_weak_functions");
        }
        if (!hasOwnAddress(spec)) {
            add(words, ADDRESS, address);
        }
        add(words, NODE_PARAMETERS, "");
        // Later parameters win, so the user's come last.
        add(words, linux.args(), "");
        add(words, own, "");
        return words.toString();
    }

    /** Returns whether the user's kernel parameters set the guest's address. */
    static boolean hasOwnAddress(ResolvedSpec spec) {
        return spec.boot().args().contains(ADDRESS);
    }

    /** Returns the command line without the VM's host name and id, for the key of a cached boot. */
    static String withoutIdentity(ResolvedSpec spec, String address) {
        return of(spec, address, null, null);
    }

    private static void add(StringBuilder words, String word, String value) {
        if (word != null && value != null && !(word + value).isEmpty()) {
            words.append(' ').append(word).append(value);
        }
    }
}

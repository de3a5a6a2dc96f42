package dev.stardust.vm.machine;

import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.guest.agent.WalRefusal;
import dev.stardust.vm.memory.persistent.PersistentDevice;
import dev.stardust.vm.spec.FastBoot;
import dev.stardust.vm.state.ImageLinux;
import dev.stardust.vm.state.ResolvedSpec;

/**
 * Builds the kernel command line of a Linux guest that boots from an image. The guest agent's parameters are described
 * in docs/internals/formats-agent.md.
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
        StringBuilder all = new StringBuilder();
        build(spec, address, spec.hostName(), spec.id(), all, all);
        return all.toString();
    }

    /** Returns the command line of a guest that waits for the {@link #agentOptions}. It names neither VM nor disks. */
    static String waiting(ResolvedSpec spec) {
        StringBuilder kernel = new StringBuilder();
        build(spec, null, null, null, kernel, new StringBuilder());
        // Later words could be arguments of init.
        return "stardust.wait " + kernel;
    }

    /** Returns the options that {@link #waiting} omits. */
    public static String agentOptions(ResolvedSpec spec, String address) {
        StringBuilder agent = new StringBuilder();
        build(spec, address, spec.hostName(), spec.id(), new StringBuilder(), agent);
        return agent.toString().strip();
    }

    /** Returns the further option with which a waiting guest leaves its volumes unread until it mounts one. */
    public static String deferringVolumes(ResolvedSpec spec) {
        return " stardust.disks=" + spec.disks().size();
    }

    private static void build(
            ResolvedSpec spec, String address, String host, String id, StringBuilder words, StringBuilder agent) {
        ImageLinux linux = spec.linux();
        String own = spec.boot().args();
        words.append("console=ttyS0 quiet loglevel=1 panic=-1");
        add(agent, HOST, host);
        add(agent, "stardust.id=", id);
        if (!spec.extras().shares().isEmpty()) {
            add(agent, "stardust.wal=", Long.toString(WalRefusal.claimNumber(spec)));
        }
        if (linux.initrd() != null) {
            add(words, "rdinit=", "/stardust-agent");
            add(words, "root=", linux.root());
            add(words, "rootfstype=", linux.rootType());
            // The agent writes to the root file system before init would remount it writable. Without an fstab, init
            // never does.
            add(words, spec.disks().get(0).readOnly() ? "ro" : "rw", "");
        } else {
            add(agent, "stardust.root=", linux.root());
            add(agent, "stardust.rootfstype=", linux.rootType());
            add(agent, "stardust.init=", linux.init());
            if (spec.disks().get(0).readOnly()) {
                add(agent, "stardust.ro", "");
            }
            if (spec.disks().get(0).image() != null) {
                add(agent, "stardust.grow", "");
            }
            if (!spec.extras().volumes().isEmpty()) {
                add(agent, "stardust.volumes", "");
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
            add(agent, ADDRESS, address);
        }
        add(words, NODE_PARAMETERS, "");
        // Later parameters win, so the user's come last.
        add(words, linux.args(), "");
        add(words, own, "");
    }

    /** Returns whether the user's kernel parameters set the guest's address. */
    static boolean hasOwnAddress(ResolvedSpec spec) {
        return spec.boot().args().contains(ADDRESS);
    }

    /** Returns the command line without the VM's host name and id, for the key of a cached boot. */
    static String withoutIdentity(ResolvedSpec spec, String address) {
        StringBuilder all = new StringBuilder();
        build(spec, address, null, null, all, all);
        return all.toString();
    }

    private static void add(StringBuilder words, String word, String value) {
        if (word != null && value != null && !(word + value).isEmpty()) {
            words.append(' ').append(word).append(value);
        }
    }
}

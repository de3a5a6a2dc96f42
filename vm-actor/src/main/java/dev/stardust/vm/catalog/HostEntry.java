package dev.stardust.vm.catalog;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.WireVersion;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.vm.spec.Hypervisor;
import java.util.List;

/**
 * The value of the registry key {@code hosts/ID}.
 *
 * @param name the host's name
 * @param address where it is reached; {@code HostDirectory} reads it too
 * @param memoryMib memory it gives to VMs
 * @param cpus its processors
 * @param hypervisors what can run guests on it; of an older version, KVM
 * @param linuxOnKvm whether its KVM runs Linux
 * @param speaks the {@link WireVersion} of its node; of an older version, the first
 * @param savesVms whether its node knows that saved memory is of use once; missing of an older version
 * @param level what else its node knows, see {@link #LEVEL}; missing of an older version
 * @param tls the label of its node's {@link TlsStage}; missing of an older version
 */
public record HostEntry(
        String name,
        HostAddress address,
        int memoryMib,
        int cpus,
        List<Hypervisor> hypervisors,
        boolean linuxOnKvm,
        int speaks,
        boolean savesVms,
        int level,
        String tls) {
    /** Of nodes that know rules, fences, events and collections. */
    public static final int LEVEL = 1;

    public HostEntry {
        hypervisors = hypervisors == null ? List.of(Hypervisor.KVM) : List.copyOf(hypervisors);
        speaks = Math.max(speaks, WireVersion.FIRST);
    }

    /** One that tells nothing of TLS. */
    public HostEntry(
            String name,
            HostAddress address,
            int memoryMib,
            int cpus,
            List<Hypervisor> hypervisors,
            boolean linuxOnKvm,
            int speaks,
            boolean savesVms,
            int level) {
        this(name, address, memoryMib, cpus, hypervisors, linuxOnKvm, speaks, savesVms, level, null);
    }

    /** One from before levels. */
    public HostEntry(
            String name,
            HostAddress address,
            int memoryMib,
            int cpus,
            List<Hypervisor> hypervisors,
            boolean linuxOnKvm,
            int speaks,
            boolean savesVms) {
        this(name, address, memoryMib, cpus, hypervisors, linuxOnKvm, speaks, savesVms, 0);
    }

    /** One of an older version. */
    public HostEntry(
            String name,
            HostAddress address,
            int memoryMib,
            int cpus,
            List<Hypervisor> hypervisors,
            boolean linuxOnKvm,
            int speaks) {
        this(name, address, memoryMib, cpus, hypervisors, linuxOnKvm, speaks, false);
    }

    /** How far its node was when it last took its place. */
    public TlsStage tlsStage() {
        return TlsStage.of(tls).orElse(TlsStage.PLAIN);
    }

    /** What runs that VM there. */
    public Hypervisor runs(ResolvedSpec spec) {
        if (spec.hypervisor() != Hypervisor.AUTO) {
            return spec.hypervisor();
        }
        boolean linux = spec.linux() != null
                || spec.extras().cd() != null
                || spec.boot().kernel() != null;
        return hypervisors.contains(Hypervisor.KVM) && (linuxOnKvm || !linux) ? Hypervisor.KVM : Hypervisor.QEMU;
    }
}

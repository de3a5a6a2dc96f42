package dev.stardust.vm.catalog;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.WireVersion;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.vm.spec.Hypervisor;
import java.util.List;
import java.util.Map;
import java.util.Optional;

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
 * @param lackedCpus the levels of CPU that each hypervisor cannot show to guests there; missing of an older version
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
        Map<Hypervisor, List<String>> lackedCpus,
        String tls) {
    /** Of nodes that know rules, fences, events and collections. */
    public static final int UPKEEP_LEVEL = 1;

    /** Of nodes that also know full disks, kernels that came in bundles, and guests that run ahead of a migration's commit. */
    public static final int HANDOVER_LEVEL = 2;

    /** Of nodes that also track the id and revision of each VM, protect snapshots, resume rollouts and grow disks. */
    public static final int VM_TRACKING_LEVEL = 3;

    /** Of this version. */
    public static final int LEVEL = VM_TRACKING_LEVEL;

    public HostEntry {
        hypervisors = hypervisors == null ? List.of(Hypervisor.KVM) : List.copyOf(hypervisors);
        speaks = Math.max(speaks, WireVersion.FIRST);
        lackedCpus = lackedCpus == null ? Map.of() : Map.copyOf(lackedCpus);
    }

    /** One that tells nothing of its CPU, or of TLS. */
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
        this(name, address, memoryMib, cpus, hypervisors, linuxOnKvm, speaks, savesVms, level, Map.of(), null);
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

    /** The same under another name. */
    public HostEntry named(String other) {
        return new HostEntry(
                other, address, memoryMib, cpus, hypervisors, linuxOnKvm, speaks, savesVms, level, lackedCpus, tls);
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

    boolean lacks(Hypervisor hypervisor, String cpuLevel) {
        return lackedCpus.getOrDefault(hypervisor, List.of()).contains(cpuLevel);
    }

    /** Why its CPU is none for that VM, in words that follow its name; empty if it is, or has not told. */
    public Optional<String> unfitFor(ResolvedSpec spec) {
        String cpu = spec.cpus().template().label();
        return lacks(runs(spec), cpu)
                ? Optional.of("lacks the CPU level " + cpu + " on " + runs(spec).label()
                        + ": lower the VM's cpu, or the cluster's cpu-baseline")
                : Optional.empty();
    }
}

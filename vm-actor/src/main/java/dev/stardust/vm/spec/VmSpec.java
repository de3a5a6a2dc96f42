package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.PortForward;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The desired configuration of one VM, as the user wrote it. Image and base names are not resolved yet.
 *
 * @param base the base or snapshot to start from, or null
 * @param memoryMib RAM in MiB; 0 to use the base's size
 * @param boot what to boot; unused with a base
 * @param networks network interfaces
 * @param extras optional devices and mounts
 * @param strict whether the VM gets a dedicated worker process
 * @param spread a group whose VMs should run on different hosts, or null
 * @param hypervisor the requested hypervisor
 * @param workload the guest's command; unset parts come from the image
 * @param snapshots the snapshot schedule, or null; excluded from the digest that detects a changed VM
 * @param rules the restart policy and placement constraints; also excluded from the digest
 * @param replicaGroup the name of the VM's entry in the file, with the deployment's prefix; also excluded from the digest
 */
public record VmSpec(
        String name,
        String base,
        int memoryMib,
        Cpus cpus,
        Boot boot,
        List<Disk> disks,
        List<Network> networks,
        MachineOptions extras,
        boolean strict,
        Map<String, String> labels,
        String spread,
        Hypervisor hypervisor,
        Workload workload,
        @JsonIgnore SnapshotPolicy snapshots,
        @JsonIgnore RunPolicy rules,
        @JsonIgnore String replicaGroup) {
    public VmSpec {
        disks = List.copyOf(disks);
        networks = List.copyOf(networks);
        labels = Collections.unmodifiableMap(new LinkedHashMap<>(labels));
    }

    /** Whether a deployment file could have set these labels. */
    public static boolean areValidLabels(Map<String, String> labels) {
        return labels.size() <= VmFields.MAX_LABELS
                && labels.keySet().stream().allMatch(VmFields.LABEL_KEY.asMatchPredicate())
                && labels.values().stream().allMatch(VmFields.LABEL_VALUE.asMatchPredicate());
    }

    /** Returns a copy with other vCPUs. */
    public VmSpec with(Cpus other) {
        return toBuilder().cpus(other).build();
    }

    /** Returns a copy with another workload. */
    public VmSpec with(Workload other) {
        return toBuilder().workload(other).build();
    }

    /**
     * Returns a VM with these settings that runs once beside this one. It takes no traffic, and has no policies and no state of its
     * own.
     *
     * @param changes the command, variables, user and working directory that replace this VM's
     */
    public VmSpec oneOff(String other, Workload changes, List<VolumeMount> volumes, List<BindMount> folders) {
        MachineOptions mounts = extras.withVolumes(volumes).withDirectories(folders);
        Map<String, String> variables = new LinkedHashMap<>(workload.variables());
        variables.putAll(changes.variables());
        Workload.Builder next = workload.toBuilder()
                .variables(variables)
                .stored(Stream.concat(workload.secretUses().stream(), changes.secretUses().stream())
                        .filter(use -> !use.isKeptInVolume()
                                || mounts.mountPoints().contains(use.file().keptIn()))
                        .distinct()
                        .toList())
                .user(changes.user() == null ? workload.user() : changes.user())
                .folder(changes.folder() == null ? workload.folder() : changes.folder())
                .terminal(changes.terminal())
                .input(changes.input())
                .health(null);
        if (!changes.command().isEmpty()) {
            next.command(changes.command()).args(changes.args());
        } else if (changes.args() != null) {
            // Without a separate entry point, the service's command is the program that the arguments replace.
            next.command(workload.args() == null ? List.of() : workload.command())
                    .args(changes.args());
        }
        return toBuilder()
                .name(other)
                .workload(next.build())
                .networks(networks.stream()
                        .map(network -> new Network(
                                network.bridge,
                                null,
                                network.mtu,
                                network.limitMbits,
                                List.of(),
                                network.cluster == null ? null : network.cluster.withoutService()))
                        .toList())
                .extras(mounts.toBuilder()
                        .imageVolumes(null)
                        .durability(null)
                        .persistentMemory(null)
                        .build())
                .spread(null)
                .snapshots(null)
                .rules(RunPolicy.builder()
                        .require(rules.require())
                        .minCopies(rules.minCopies())
                        .build())
                .build();
    }

    /**
     * A disk that starts as a copy of an image.
     *
     * @param sizeMib the requested size; null for the default, which depends on the image
     */
    public record Disk(String image, boolean readOnly, DiskLimit limit, Integer sizeMib) {}

    /**
     * A network interface.
     *
     * @param bridge the host bridge to attach to, or null for NAT
     * @param mac the MAC address, or null to derive one from the host and the VM
     * @param mtu the MTU in bytes
     * @param limitMbits the bandwidth limit per direction in Mbit/s; 0 for no limit
     * @param ports the host ports that NAT publishes
     * @param cluster the settings of an interface on the cluster network; null for any other interface
     */
    public record Network(
            String bridge,
            String mac,
            int mtu,
            int limitMbits,
            List<PortForward> ports,
            @JsonInclude(JsonInclude.Include.NON_NULL) ClusterInterface cluster) {
        public Network {
            ports = List.copyOf(ports);
        }

        /** Creates a NAT or bridged interface. */
        public Network(String bridge, String mac, int mtu, int limitMbits, List<PortForward> ports) {
            this(bridge, mac, mtu, limitMbits, ports, null);
        }
    }

    /** Returns a builder with the defaults. */
    static Builder builder() {
        return new Builder();
    }

    /** Returns a builder with the values of this record. */
    Builder toBuilder() {
        return builder()
                .name(name)
                .base(base)
                .memoryMib(memoryMib)
                .cpus(cpus)
                .boot(boot)
                .disks(disks)
                .networks(networks)
                .extras(extras)
                .strict(strict)
                .labels(labels)
                .spread(spread)
                .hypervisor(hypervisor)
                .workload(workload)
                .snapshots(snapshots)
                .rules(rules)
                .replicaGroup(replicaGroup);
    }

    /** Creates and copies this record. */
    static final class Builder {
        private String name;
        private String base;
        private int memoryMib;
        private Cpus cpus = Cpus.ONE;
        private Boot boot;
        private List<Disk> disks = List.of();
        private List<Network> networks = List.of();
        private MachineOptions extras = MachineOptions.NONE;
        private boolean strict;
        private Map<String, String> labels = Map.of();
        private String spread;
        private Hypervisor hypervisor = Hypervisor.AUTO;
        private Workload workload = Workload.OF_IMAGE;
        private SnapshotPolicy snapshots;
        private RunPolicy rules = RunPolicy.NONE;
        private String replicaGroup;

        private Builder() {}

        Builder name(String value) {
            name = value;
            return this;
        }

        Builder base(String value) {
            base = value;
            return this;
        }

        Builder memoryMib(int value) {
            memoryMib = value;
            return this;
        }

        Builder cpus(Cpus value) {
            cpus = value;
            return this;
        }

        Builder boot(Boot value) {
            boot = value;
            return this;
        }

        Builder disks(List<Disk> value) {
            disks = value;
            return this;
        }

        Builder networks(List<Network> value) {
            networks = value;
            return this;
        }

        Builder extras(MachineOptions value) {
            extras = value;
            return this;
        }

        Builder strict(boolean value) {
            strict = value;
            return this;
        }

        Builder labels(Map<String, String> value) {
            labels = value;
            return this;
        }

        Builder spread(String value) {
            spread = value;
            return this;
        }

        Builder hypervisor(Hypervisor value) {
            hypervisor = value;
            return this;
        }

        Builder workload(Workload value) {
            workload = value;
            return this;
        }

        Builder snapshots(SnapshotPolicy value) {
            snapshots = value;
            return this;
        }

        Builder rules(RunPolicy value) {
            rules = value;
            return this;
        }

        Builder replicaGroup(String value) {
            replicaGroup = value;
            return this;
        }

        VmSpec build() {
            return new VmSpec(
                    name,
                    base,
                    memoryMib,
                    cpus,
                    boot,
                    disks,
                    networks,
                    extras,
                    strict,
                    labels,
                    spread,
                    hypervisor,
                    workload,
                    snapshots,
                    rules,
                    replicaGroup);
        }
    }
}

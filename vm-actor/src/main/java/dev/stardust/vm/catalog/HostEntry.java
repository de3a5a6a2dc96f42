package dev.stardust.vm.catalog;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.WireVersion;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.vm.spec.FolderMount;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.Workload;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * A host's address and capabilities, under the cluster state key {@code hosts/ID}.
 *
 * @param name the host's name
 * @param address its network address, which {@code HostDirectory} also reads
 * @param memoryMib memory available to VMs
 * @param cpus the number of processors
 * @param hypervisors the available hypervisors; KVM if an older version wrote the entry
 * @param linuxOnKvm whether its KVM can run Linux guests
 * @param speaks the node's {@link WireVersion}; the first version if absent
 * @param savesVms whether the node resumes a VM's saved memory only once; older versions omit it
 * @param level the node's feature level, see {@link #LEVEL}; older versions omit it
 * @param lackedCpus the CPU levels that each hypervisor cannot provide; older versions omit it
 * @param tls the label of the node's {@link TlsStage}; older versions omit it
 * @param system the operating system, such as {@code macos}; null for Linux, and older versions omit it
 * @param containerProblem why the host cannot run containers; null if it can, and older versions omit it
 * @param containerWarning which limits the host cannot enforce on containers, or null
 * @param networkProblem why the host cannot join the cluster network; null if it can, and older versions omit it
 * @param cpuFeatures the text of a {@code CpuFeatureSet} for each hypervisor; older versions omit it
 * @param vmmProblem why the host does not run Linux on Stardust's VMM although its KVM could, or null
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
        String tls,
        String system,
        String containerProblem,
        String containerWarning,
        String networkProblem,
        List<String> cpuFeatures,
        String vmmProblem) {
    /** The feature level with restart and placement rules, fencing, events and garbage collection. */
    public static final int UPKEEP_LEVEL = 1;

    /** Adds full-disk handling, kernels from bundles, and resuming a guest before its migration is committed. */
    public static final int HANDOVER_LEVEL = 2;

    /** Adds VM ids and revisions, protected snapshots, resumable rollouts and disk growth. */
    public static final int VM_TRACKING_LEVEL = 3;

    /** Adds persistent memory, the key store and Secure Boot. */
    public static final int PERSISTENT_MEMORY_LEVEL = 4;

    /** Adds hotplug, guest garbage collection and partial snapshots. */
    public static final int HOTPLUG_LEVEL = 5;

    /** The feature level of storage tiers, buckets, inline deduplication and encryption at rest. */
    public static final int STORAGE_LEVEL = 6;

    /** Adds layered images, shared mappings, sleeping VMs, overcommit and containers. */
    public static final int DENSITY_LEVEL = 7;

    /** Adds VMs that are created stopped, checks of secret files, and scheduled backups. */
    public static final int BACKUP_LEVEL = 8;

    /** Adds the cluster network, and the options of a deploy that override its file. */
    public static final int NETWORK_LEVEL = 9;

    /** Adds the moves of stopped, paused and sleeping VMs and of unused volumes. */
    public static final int OFFLINE_MOVE_LEVEL = 10;

    /** Adds post-copy, and live migrations with shared volumes and open guest sessions. */
    public static final int LIVE_MOVE_LEVEL = 11;

    /** Adds reports of CPU load, packing, and the limit on the vCPUs of a host. */
    public static final int CPU_LOAD_LEVEL = 12;

    /** Adds zones, the number of chunk copies, the lease length, checks of the chunk store, and replicated disks. */
    public static final int RESILIENCE_LEVEL = 13;

    /** Adds the cluster's secrets, dependencies, jobs, canary and surge updates, and volumes with an image's files. */
    public static final int APPLICATION_LEVEL = 14;

    /** Adds named tokens, host keys, and the rotation of the root token and the CA. */
    public static final int TEAM_LEVEL = 15;

    /** Adds the history of each host's load, and waiting for its next event. */
    public static final int DASHBOARD_LEVEL = 16;

    /** Adds patches in the saved memory of incremental snapshots. */
    public static final int PATCH_LEVEL = 17;

    /** Adds the CPU features of hosts and guests, and machine states that are larger than a chunk. */
    public static final int HARDWARE_LEVEL = 18;

    /** The level that adds pending moves. Internal: not part of the supported API. */
    public static final int MOVES_LEVEL = 19;

    /** Adds mirrors of replicated volumes and disks. Internal: not part of the supported API. */
    public static final int MIRROR_LEVEL = 20;

    /** Supports disks and volumes of up to 8 TiB, and reports how full they are. Internal: not part of the supported API. */
    public static final int SIZES_LEVEL = 21;

    /** Adds shared volumes, scheduled jobs, and revisions that keep their images. Internal: not part of the supported API. */
    public static final int SERVICES_LEVEL = 22;

    /** Adds cached kernel boots, and DAX windows that are larger than their layers. Internal: not part of the supported API. */
    public static final int BOOT_LEVEL = 23;

    /** Adds snapshots and clones of whole deployments. Internal: not part of the supported API. */
    public static final int CLONES_LEVEL = 24;

    /** Adds the settings and records with which the defaults of 0.5 prevent the loss and the leak of data. */
    public static final int SAFE_DEFAULTS_LEVEL = 25;

    /** Adds the grace period that a request chooses for a graceful stop. */
    public static final int GRACEFUL_STOP_LEVEL = SAFE_DEFAULTS_LEVEL;

    /** The most volumes and host directories of a VM below {@link #SERVICES_LEVEL}. */
    private static final int FORMER_MOUNTS = 8;

    /** The largest volume below {@link #SIZES_LEVEL}. Internal: not part of the supported API. */
    public static final int FORMER_VOLUME_MIB = 256 << 10;

    /** The feature level of this version. */
    public static final int LEVEL = SAFE_DEFAULTS_LEVEL;

    static final String NO_NETWORK = "cannot join the cluster network: ";

    /** A setting of a VM that nodes below that feature level would ignore. */
    private record Feature(int level, String name, Predicate<ResolvedSpec> isUsed) {}

    private static final List<Feature> FEATURES = List.of(
            new Feature(
                    PERSISTENT_MEMORY_LEVEL,
                    "persistent memory",
                    vm -> vm.extras().persistentMemory() != null),
            new Feature(HOTPLUG_LEVEL, "hotplug", vm -> !vm.extras().shape().equals(Shape.DEFAULT)),
            new Feature(HARDWARE_LEVEL, "snapshots of this many vCPUs", vm -> StoredState.hasPrefix(vm.state())),
            new Feature(SAFE_DEFAULTS_LEVEL, "checks of untrusted bundles", vm -> StoredState.isUntrusted(vm.state())),
            new Feature(STORAGE_LEVEL, "deduplication", vm -> vm.extras().setsDedup()),
            new Feature(SIZES_LEVEL, "volumes of more than 256 GiB", vm -> vm.extras().volumes().stream()
                    .anyMatch(volume -> volume.sizeMib() > FORMER_VOLUME_MIB)),
            new Feature(
                    SAFE_DEFAULTS_LEVEL,
                    "bound files and mounts without locks",
                    vm -> vm.extras().folders().stream().anyMatch(FolderMount::needsSafeDefaults)
                            || workloadOf(vm).secretUses().stream().anyMatch(SecretUse::isKeptInVolume)),
            new Feature(SERVICES_LEVEL, "log settings", vm -> vm.extras().log() != null),
            new Feature(SERVICES_LEVEL, "shared volumes", vm -> vm.extras().usesNfs()),
            new Feature(
                    SERVICES_LEVEL,
                    "more than 8 mounts",
                    vm -> vm.extras().mountPoints().size() > FORMER_MOUNTS),
            new Feature(
                    SERVICES_LEVEL,
                    "ulimits, sysctls and envFrom",
                    vm -> workloadOf(vm).guest().ulimits() != null
                            || workloadOf(vm).guest().sysctls() != null
                            || workloadOf(vm).secretUses().stream().anyMatch(use -> use.variables() != null)),
            new Feature(RESILIENCE_LEVEL, "replicated disks", vm -> vm.extras().replicatesDisks()),
            new Feature(APPLICATION_LEVEL, "cluster secrets", vm -> !workloadOf(vm)
                    .secretUses()
                    .isEmpty()),
            new Feature(APPLICATION_LEVEL, "populated volumes", vm -> vm.extras().volumes().stream()
                    .anyMatch(volume -> volume.populate() != null)),
            new Feature(APPLICATION_LEVEL, "these health settings", vm -> Optional.ofNullable(
                            workloadOf(vm).health())
                    .filter(check -> check.startPeriodS() != null || check.restart() != null)
                    .isPresent()));

    public HostEntry {
        hypervisors = hypervisors == null ? List.of(Hypervisor.KVM) : List.copyOf(hypervisors);
        speaks = Math.max(speaks, WireVersion.FIRST);
        lackedCpus = lackedCpus == null ? Map.of() : Map.copyOf(lackedCpus);
        cpuFeatures = cpuFeatures == null ? List.of() : List.copyOf(cpuFeatures);
    }

    /** Creates an entry without CPU features. */
    public HostEntry(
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
            String tls,
            String system,
            String containerProblem,
            String containerWarning,
            String networkProblem) {
        this(
                name,
                address,
                memoryMib,
                cpus,
                hypervisors,
                linuxOnKvm,
                speaks,
                savesVms,
                level,
                lackedCpus,
                tls,
                system,
                containerProblem,
                containerWarning,
                networkProblem,
                null,
                null);
    }

    /** Creates an entry without a container problem. */
    public HostEntry(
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
            String tls,
            String system) {
        this(
                name,
                address,
                memoryMib,
                cpus,
                hypervisors,
                linuxOnKvm,
                speaks,
                savesVms,
                level,
                lackedCpus,
                tls,
                system,
                null,
                null,
                null);
    }

    /** Creates the entry of a Linux host. */
    public HostEntry(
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
        this(name, address, memoryMib, cpus, hypervisors, linuxOnKvm, speaks, savesVms, level, lackedCpus, tls, null);
    }

    /** Creates an entry without CPU or TLS information. */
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

    /** Creates an entry at feature level 0. */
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

    /** Creates an entry at feature level 0 with {@code savesVms} off. */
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

    /** Returns a copy with another name. */
    public HostEntry named(String other) {
        return copy(other, vmmProblem);
    }

    /** Returns a copy with another {@link #vmmProblem}. Internal: not part of the supported API. */
    public HostEntry withVmmProblem(String problem) {
        return copy(name, problem);
    }

    private HostEntry copy(String otherName, String otherVmmProblem) {
        return new HostEntry(
                otherName,
                address,
                memoryMib,
                cpus,
                hypervisors,
                linuxOnKvm,
                speaks,
                savesVms,
                level,
                lackedCpus,
                tls,
                system,
                containerProblem,
                containerWarning,
                networkProblem,
                cpuFeatures,
                otherVmmProblem);
    }

    /** Returns the TLS stage that the node had when it last registered. */
    public TlsStage tlsStage() {
        return TlsStage.of(tls).orElse(TlsStage.PLAIN);
    }

    /** Returns the hypervisor that this host would use for that VM. */
    public Hypervisor runs(ResolvedSpec spec) {
        if (spec.hypervisor() != Hypervisor.AUTO) {
            return spec.hypervisor();
        }
        boolean linux = spec.linux() != null
                || spec.extras().cd() != null
                || spec.boot().kernel() != null;
        boolean vmmRunsLinux = linuxOnKvm && (vmmProblem == null || !hypervisors.contains(Hypervisor.QEMU));
        return hypervisors.contains(Hypervisor.KVM) && (vmmRunsLinux || !linux) ? Hypervisor.KVM : Hypervisor.QEMU;
    }

    /** Returns what the user should know about running that VM here. Internal: not part of the supported API. */
    public Optional<String> warningFor(ResolvedSpec spec) {
        return Optional.ofNullable(spec.hypervisor() == Hypervisor.CONTAINER ? containerWarning : null);
    }

    private static Workload workloadOf(ResolvedSpec vm) {
        return vm.workload() == null ? Workload.OF_IMAGE : vm.workload();
    }

    private static Stream<Feature> featuresOf(ResolvedSpec spec) {
        return FEATURES.stream().filter(feature -> feature.isUsed().test(spec));
    }

    /** Returns the feature levels that the settings of a VM need. Internal: not part of the supported API. */
    public static List<Integer> levelsFor(ResolvedSpec spec) {
        return featuresOf(spec).map(Feature::level).toList();
    }

    boolean lacks(Hypervisor hypervisor, String cpuLevel) {
        return lackedCpus.getOrDefault(hypervisor, List.of()).contains(cpuLevel);
    }

    /**
     * Returns why this host cannot run that VM, as text that follows the host's name. Empty if it can or if
     * unknown.
     */
    public Optional<String> unfitFor(ResolvedSpec spec) {
        if (spec.clusterInterface().isPresent() && (level < NETWORK_LEVEL || networkProblem != null)) {
            return Optional.of(
                    networkProblem == null
                            ? "runs an older Stardust without cluster networks"
                            : NO_NETWORK + networkProblem);
        }
        if (spec.hypervisor() == Hypervisor.CONTAINER) {
            return level < DENSITY_LEVEL
                    ? Optional.of("runs an older Stardust without containers")
                    : Optional.ofNullable(containerProblem).map("cannot run containers: "::concat);
        }
        Optional<Feature> missing =
                featuresOf(spec).filter(feature -> level < feature.level()).findFirst();
        if (missing.isPresent()) {
            return Optional.of("runs an older Stardust without " + missing.get().name());
        }
        if (spec.extras().persistentMemory() != null && system != null) {
            return Optional.of("runs " + system + ", but persistent memory requires a Linux host");
        }
        boolean hasHotplugSettings = !spec.extras().shape().equals(Shape.DEFAULT);
        if (level < HOTPLUG_LEVEL
                && (hasHotplugSettings || (spec.extras().hardware() != null && spec.memory() != null))) {
            return Optional.of("runs an older Stardust without hotplug");
        }
        // Other systems boot a saved VM from its disks, so the hardware of its saved memory does not matter there.
        if (hasHotplugSettings && system != null) {
            return Optional.of("runs " + system + ", but the VM's hotplug settings require a Linux host");
        }
        if (spec.extras().hardware() != null && spec.extras().hardware().elastic() && level < DENSITY_LEVEL) {
            return Optional.of("runs an older Stardust without overcommit");
        }
        String cpu = spec.cpus().template().label();
        return lacks(runs(spec), cpu)
                ? Optional.of("lacks the CPU level " + cpu + " on " + runs(spec).label()
                        + ": lower the VM's 'cpu' or the cluster setting cpu-baseline")
                : Optional.empty();
    }
}

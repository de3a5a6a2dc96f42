package dev.stardust.vm.state;

import com.fasterxml.jackson.annotation.JsonIgnore;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.vm.spec.BindMount;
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
 * A host's address and capabilities, under the cluster state key {@code hosts/ID}. The entry of a host that has been down since an
 * upgrade may lack any field after {@code cpus}.
 *
 * @param name the host's name
 * @param address its network address, which {@code HostDirectory} also reads
 * @param memoryMib memory available to VMs
 * @param cpus the number of processors
 * @param hypervisors the available hypervisors
 * @param linuxOnKvm whether its KVM can run Linux guests
 * @param speaks {@link #PROTOCOL}. Only nodes of 0.4 read it, and send other messages without it
 * @param savesVms true. Only nodes of 0.4 read it, and refuse snapshots without it
 * @param level the node's feature level, see {@link #LEVEL}
 * @param lackedCpus the CPU levels that each hypervisor cannot provide
 * @param tls the label of the node's {@link TlsStage}
 * @param system the operating system, such as {@code macos}; null for Linux
 * @param containerProblem why the host cannot run containers; null if it can
 * @param containerWarning which limits the host cannot enforce on containers, or null
 * @param networkProblem why the host cannot join the cluster network; null if it can
 * @param cpuFeatures the text of a {@code CpuFeatureSet} for each hypervisor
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
    /** The lowest feature level that can run in a cluster with this version: that of 0.4. */
    public static final int OLDEST_LEVEL = 24;

    /** Adds the settings and records with which the defaults of 0.5 prevent the loss and the leak of data. */
    public static final int SAFE_DEFAULTS_LEVEL = 25;

    /** Adds the grace period that a request chooses for a graceful stop. */
    public static final int GRACEFUL_STOP_LEVEL = SAFE_DEFAULTS_LEVEL;

    /** Adds AVX to the CPU that QEMU emulates. */
    public static final int EMULATED_AVX_LEVEL = SAFE_DEFAULTS_LEVEL;

    /** Adds the time to live of VMs and snapshots. */
    public static final int EXPIRY_LEVEL = SAFE_DEFAULTS_LEVEL;

    /** Adds starts whose main command waits for a release. */
    public static final int HELD_START_LEVEL = SAFE_DEFAULTS_LEVEL;

    /** The feature level of this version. */
    public static final int LEVEL = SAFE_DEFAULTS_LEVEL;

    /** The value of {@link #speaks}. */
    public static final int PROTOCOL = 2;

    private static final List<String> ACCELERATED_QEMU = List.of("qemu/kvm", "qemu/hvf", "qemu/whpx");

    static final String NO_NETWORK = "cannot join the cluster network: ";

    /** A setting of a VM that nodes below that feature level would ignore. */
    private record Feature(int level, String name, Predicate<ResolvedSpec> isUsed) {}

    private static final List<Feature> FEATURES = List.of(
            new Feature(
                    SAFE_DEFAULTS_LEVEL,
                    "capability settings",
                    vm -> workloadOf(vm).guest().sandboxSettings().changesPrivileges()),
            new Feature(
                    SAFE_DEFAULTS_LEVEL,
                    "options for /run beside secrets and mounts",
                    vm -> workloadOf(vm).guest().changesRun()
                            && (workloadOf(vm).secretUses().stream().anyMatch(use -> use.file() != null)
                                    || vm.extras().mountPoints().stream()
                                            .anyMatch(path -> path.matches("(/var)?/run/.*")))),
            new Feature(SAFE_DEFAULTS_LEVEL, "checks of untrusted bundles", vm -> StoredState.isUntrusted(vm.state())),
            new Feature(
                    SAFE_DEFAULTS_LEVEL,
                    "bound files and mounts without locks",
                    vm -> vm.extras().folders().stream().anyMatch(BindMount::needsSafeDefaults)
                            || workloadOf(vm).secretUses().stream().anyMatch(SecretUse::isKeptInVolume)));

    public HostEntry {
        hypervisors = hypervisors == null ? List.of(Hypervisor.KVM) : List.copyOf(hypervisors);

        lackedCpus = lackedCpus == null ? Map.of() : Map.copyOf(lackedCpus);
        cpuFeatures = cpuFeatures == null ? List.of() : List.copyOf(cpuFeatures);
    }

    /** Creates the entry of a simulated Linux host. */
    public HostEntry(
            String name,
            HostAddress address,
            int memoryMib,
            int cpus,
            List<Hypervisor> hypervisors,
            boolean linuxOnKvm,
            int level) {
        this(
                name,
                address,
                memoryMib,
                cpus,
                hypervisors,
                linuxOnKvm,
                PROTOCOL,
                true,
                level,
                null,
                null,
                null,
                null,
                null,
                null,
                null,
                null);
    }

    /** Returns a copy with another name. */
    public HostEntry named(String other) {
        return copy(other, vmmProblem);
    }

    /** Returns a copy with another {@link #vmmProblem}. */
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

    /** Returns whether the node that wrote this entry cannot run in a cluster with this version. */
    @JsonIgnore
    public boolean isTooOld() {
        return level < OLDEST_LEVEL;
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
        return hypervisors.contains(Hypervisor.KVM) && (vmmRunsLinux() || !linux) ? Hypervisor.KVM : Hypervisor.QEMU;
    }

    private boolean vmmRunsLinux() {
        return linuxOnKvm && (vmmProblem == null || !hypervisors.contains(Hypervisor.QEMU));
    }

    /** Returns whether a Linux guest that names no hypervisor runs on this host's CPU, instead of an emulated one. */
    public boolean acceleratesLinux() {
        // Only the label of a set of features records QEMU's accelerator.
        return (hypervisors.contains(Hypervisor.KVM) && vmmRunsLinux())
                || cpuFeatures.stream().map(set -> set.split(" ", 2)[0]).anyMatch(ACCELERATED_QEMU::contains);
    }

    /** Returns what the user should know about running that VM here. */
    public Optional<String> warningFor(ResolvedSpec spec) {
        return Optional.ofNullable(spec.hypervisor() == Hypervisor.CONTAINER ? containerWarning : null);
    }

    private static Workload workloadOf(ResolvedSpec vm) {
        return vm.workload() == null ? Workload.OF_IMAGE : vm.workload();
    }

    private static Stream<Feature> featuresOf(ResolvedSpec spec) {
        return FEATURES.stream().filter(feature -> feature.isUsed().test(spec));
    }

    /** Returns the feature levels that the settings of a VM need. */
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
        if (isTooOld()) {
            return Optional.of("runs Stardust 0.3 or older");
        }
        if (spec.clusterInterface().isPresent() && networkProblem != null) {
            return Optional.of(NO_NETWORK + networkProblem);
        }
        if (spec.hypervisor() == Hypervisor.CONTAINER) {
            return Optional.ofNullable(containerProblem).map("cannot run containers: "::concat);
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

        // Other systems boot a saved VM from its disks, so the hardware of its saved memory does not matter there.
        if (hasHotplugSettings && system != null) {
            return Optional.of("runs " + system + ", but the VM's hotplug settings require a Linux host");
        }

        String cpu = spec.cpus().template().label();
        return lacks(runs(spec), cpu)
                ? Optional.of("lacks the CPU level " + cpu + " on " + runs(spec).label()
                        + ": lower the VM's 'cpu' or the cluster setting cpu-baseline")
                : Optional.empty();
    }
}

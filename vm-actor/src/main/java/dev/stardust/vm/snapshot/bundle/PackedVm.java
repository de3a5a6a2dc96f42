package dev.stardust.vm.snapshot.bundle;

import static dev.stardust.vm.snapshot.bundle.PackedVmValidator.require;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.spec.BindMount;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.spec.VmLimits;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ContainerRules;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.StoredState;
import dev.stardust.vm.state.VmPolicy;
import java.io.IOException;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The description of the VM in a bundle. It refers to no host resources, so a bundle's author gains no access to the
 * files, directories or networks of the host that runs it.
 *
 * @param made when the VM was saved, ISO 8601
 * @param vm the VM's spec; secrets have names but no paths
 * @param wants the host resources that the VM used, or null for none
 * @param regionsKey the key of the saved persistent memory in hex, or null. It is kept out of the spec, because specs
 *     are stored in the cluster state
 * @param policy the {@link VmPolicy#portable} settings of the VM, or null for none
 */
public record PackedVm(
        String made,
        ResolvedSpec vm,
        @JsonInclude(JsonInclude.Include.NON_NULL) Wants wants,
        @JsonInclude(JsonInclude.Include.NON_NULL) String regionsKey,
        @JsonInclude(JsonInclude.Include.NON_NULL) VmPolicy policy) {
    /** Limits kernels, initrds and modules, because they are written to host files before use. */
    public static final long MOST_BOOT_BYTES = 1 << 30;

    /**
     * The ports and host directories that the bundle declares. They apply only if the user asks for that.
     *
     * @param ports the published ports; a host address is kept only as 127.0.0.1, if it is loopback
     * @param folders the guest mount points of host directories, with the suffix {@code :ro} if read-only
     * @param hostMode the {@link PublishedPort#key keys} of the ports that answered only on the VM's host, although the
     *     VM was on a cluster network
     */
    public record Wants(
            List<PortForward> ports,
            List<String> folders,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> hostMode) {
        /** Stands for the host path that the user must name. */
        public static final String HOST_PATH = "/HOST/DIRECTORY";

        /** More than all interfaces of a VM can publish. */
        private static final int MAX_PORTS = 512;

        private static final int MAX_SHOWN_PORTS = 16;

        public Wants {
            require(ports.stream().noneMatch(PortForward::wantsFreePort));
            ports = ports.stream()
                    .map(port -> new PortForward(
                            port.hostPort(),
                            port.guestPort(),
                            port.onlyLoopback() ? "127.0.0.1" : null,
                            port.protocol()))
                    .toList();
            folders = List.copyOf(folders);
            hostMode = hostMode == null ? List.of() : List.copyOf(hostMode);
            require(ports.size() <= MAX_PORTS && hostMode.size() <= MAX_PORTS && folders.size() <= VmLimits.MAX_MOUNTS);
            List<String> paths = folders.stream()
                    .map(path -> path.replaceFirst(":ro\\z", ""))
                    .toList();
            require(paths.stream().allMatch(path -> BindMount.wrongPath(path).isEmpty()));
            require(Set.copyOf(paths).size() == paths.size());
        }

        private static Wants of(ResolvedSpec vm) {
            List<String> folders = vm.extras().folders().stream()
                    .map(directory -> directory.path() + (directory.readOnly() ? ":ro" : ""))
                    .toList();
            List<PublishedPort> ports = Stream.concat(
                            vm.clusterInterface().stream().flatMap(cluster -> cluster.ports().stream()),
                            vm.hostPorts().stream()
                                    .map(port -> new PublishedPort(
                                            port, vm.clusterInterface().isPresent())))
                    .toList();
            return folders.isEmpty() && ports.isEmpty()
                    ? null
                    : new Wants(
                            ports.stream().map(PublishedPort::port).toList(),
                            folders,
                            ports.stream()
                                    .filter(PublishedPort::hostMode)
                                    .map(PublishedPort::key)
                                    .toList());
        }

        /** Returns the ports with their modes. */
        public List<PublishedPort> published() {
            return ports.stream()
                    .map(port -> new PublishedPort(port, hostMode.contains(PublishedPort.key(port))))
                    .toList();
        }

        /** Returns the {@code run} options that provide these resources, for display. */
        public String options() {
            int omitted = ports.size() - MAX_SHOWN_PORTS;
            return Stream.concat(
                                    published().stream().limit(MAX_SHOWN_PORTS).map(port -> "-p " + port),
                                    folders.stream().map(path -> "-v " + HOST_PATH + ":" + quoted(path)))
                            .collect(Collectors.joining(" "))
                    + (omitted > 0 ? " and " + counted(omitted, "more port") : "");
        }

        /** The user may copy the text into a shell. */
        private static String quoted(String path) {
            return path.matches("[\\w/.:-]+") ? path : "'" + path.replace("'", "'\\''") + "'";
        }
    }

    public PackedVm {
        policy = policy == null || policy.portable().equals(VmPolicy.NONE) ? null : policy.portable();
    }

    /** Describes a VM without a key for its persistent memory. */
    public PackedVm(String made, ResolvedSpec vm, Wants wants) {
        this(made, vm, wants, null, null);
    }

    /**
     * Describes a saved VM for packing.
     *
     * @param disksAlone whether memory is omitted
     * @throws ClusterException REFUSED if the VM depends on a resource that cannot be packed
     */
    public static PackedVm of(ResolvedSpec saved, String made, boolean disksAlone) {
        for (String file : saved.boot().files()) {
            if (StoredBootFile.named(file).isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "VM " + saved.name() + " boots from a file on its host (" + file
                                + "), which a bundle cannot refer to");
            }
        }
        SaveRestrictions.requireSavableDisks(saved);
        ContainerRules.requireValid(saved);
        if (saved.workload() != null && saved.workload().secretUses().stream().anyMatch(use -> use.name() == null)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack VM " + saved.name()
                            + ": its variables, arguments or files come from this cluster's secrets. Create an image with 'stardust commit', and share that with the deployment file");
        }
        for (VolumeMount volume : saved.extras().volumes()) {
            if (volume.readOnly()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot pack VM " + saved.name() + ": it mounts the volume " + volume.name()
                                + " read-only, and a bundle can include only writable volumes. Mount a writable copy instead;"
                                + " see 'stardust volume clone --help'");
            }
        }
        return new PackedVm(made, portable(saved, disksAlone || saved.memory() == null), Wants.of(saved));
    }

    private static ResolvedSpec portable(ResolvedSpec vm, boolean disksAlone) {
        return ResolvedSpec.builder()
                .name(vm.name())
                .memoryMib(vm.memoryMib())
                .cpus(disksAlone ? vm.cpus().asWanted() : vm.cpus())
                .boot(vm.boot())
                .disks(vm.disks().stream()
                        .map(disk -> disk.now(disk.manifest()))
                        .toList())
                .networks(vm.networks().stream()
                        .map(nic -> new ResolvedSpec.Nic(
                                null,
                                null,
                                nic.mtu(),
                                nic.limitMbits(),
                                List.of(),
                                null,
                                nic.cluster() == null ? null : nic.cluster().forBundle()))
                        .toList())
                .extras(vm.withDirectories(List.of())
                        .extras()
                        .withHardware(disksAlone ? null : vm.extras().hardware())
                        .withRegions(withKey(vm.extras().regions(), null)))
                .memory(disksAlone ? null : vm.memory())
                // The cluster that runs a bundle decides on its trust.
                .state(disksAlone ? null : StoredState.unmarked(vm.state()))
                // Only a dedicated worker may connect to sockets. It also isolates untrusted saved state from other
                // VMs.
                .strict(vm.strict() || vm.extras().vsock() || !disksAlone)
                .hypervisor(
                        disksAlone && vm.hypervisor().has(Capability.PORTABLE_DISKS)
                                ? Hypervisor.AUTO
                                : vm.hypervisor())
                .linux(
                        vm.linux() == null || vm.hasSecureBoot()
                                ? vm.linux()
                                : vm.linux().withoutSignedOriginal())
                .workload(vm.workload() == null ? null : withoutSecrets(vm.workload()))
                .id(vm.id())
                .build();
    }

    private static StoredSave withKey(StoredSave save, String key) {
        return save == null ? null : new StoredSave(save.manifest(), key, save.sequence(), save.approved());
    }

    private static Workload withoutSecrets(Workload workload) {
        Map<String, String> names = new LinkedHashMap<>();
        workload.secrets().keySet().forEach(name -> names.put(name, ""));
        workload.secretUses().forEach(use -> names.put(use.name(), ""));
        return workload.toBuilder().secrets(names).stored(null).build();
    }

    /** Whether the bundle includes the VM's memory. */
    public boolean hasMemory() {
        return vm.memory() != null;
    }

    /** Whether the VM is configured with persistent memory. */
    public boolean hasPersistentMemory() {
        return vm.extras().persistentMemory() != null;
    }

    /** Whether the bundle includes the content of the VM's persistent memory. */
    public boolean hasRegions() {
        return vm.extras().regions() != null && vm.extras().regions().exists();
    }

    /** Returns a copy with other regions, and without any key for them. */
    public PackedVm withRegions(StoredSave save) {
        return new PackedVm(made, vm.withRegions(withKey(save, null)), wants, null, policy);
    }

    /** Returns a copy with the portable part of these settings, which may be null. */
    public PackedVm withPolicy(VmPolicy other) {
        return new PackedVm(made, vm, wants, regionsKey, other);
    }

    /** Returns a copy with the key of the regions, for writing to an encrypted bundle. */
    public PackedVm withRegionsKey(byte[] key) {
        return new PackedVm(made, vm, wants, HexFormat.of().formatHex(key), policy);
    }

    /** Returns a copy that is safe to display. */
    public PackedVm withoutRegionsKey() {
        return new PackedVm(made, vm, wants, null, policy);
    }

    /** Returns the spec for the importing cluster, whose key store wraps the key of the regions. Blocks. */
    public ResolvedSpec importedWith(KeyWrapper keys) throws IOException {
        StoredSave save = vm.extras().regions();
        return hasRegions()
                ? vm.withRegions(withKey(save, keys.wrap(HexFormat.of().parseHex(regionsKey), save.manifest())))
                : vm;
    }

    /** Rejects regions that lack their key, or whose key the bundle would expose. */
    void requireProtectedRegions(boolean encrypted, Object file) throws BundleException {
        if (hasRegions() && (!encrypted || regionsKey == null)) {
            throw new BundleException(
                    file + " has persistent memory, but " + (encrypted ? "not its key" : "is not encrypted")
                            + ": create the bundle with 'stardust pack --encrypt'");
        }
    }

    /** Returns which parts of the VM the bundle includes, for display. */
    public String included() {
        return (hasMemory() ? "memory and disks" : hasRegions() ? "disks" : "disks only")
                + (hasRegions() ? " with persistent memory" : "");
    }

    /** Omits the key of the regions. */
    @Override
    public String toString() {
        return withoutRegionsKey().json();
    }

    /** The VM's name. */
    public String name() {
        return vm.name();
    }

    /** Returns a summary of the VM's size, for display. */
    public String size() {
        return vm.memoryMib() + " MiB of memory, "
                + (hasPersistentMemory()
                        ? vm.extras().persistentMemory().sizeMib() + " MiB of persistent memory, "
                        : "")
                + counted(vm.cpus().count(), "CPU") + ", "
                + counted(vm.disks().size(), "disk")
                + (vm.extras().volumes().isEmpty()
                        ? ""
                        : ", " + counted(vm.extras().volumes().size(), "volume"));
    }

    private static String counted(int count, String noun) {
        return count + " " + noun + (count == 1 ? "" : "s");
    }

    /** Returns the names of the secrets that the VM's command expects. */
    public Set<String> secrets() {
        return vm.workload() == null ? Set.of() : vm.workload().secrets().keySet();
    }

    /** Returns a copy whose secrets come from these host files. */
    public PackedVm withSecrets(Map<String, String> files) {
        return vm.workload() == null
                ? this
                : new PackedVm(
                        made,
                        vm.withSystem(vm.disks(), vm.linux(), vm.workload().withSecrets(files)),
                        wants,
                        regionsKey,
                        policy);
    }

    /** Returns a copy without memory. */
    public PackedVm disksAlone() {
        return new PackedVm(made, of(vm, made, true).vm(), wants, regionsKey, policy);
    }

    /** Returns the JSON that is stored in a bundle. */
    public String json() {
        return Json.write(this);
    }

    /**
     * Parses and validates an untrusted description.
     *
     * @param file the bundle's name, for error messages
     */
    public static PackedVm ofJson(String json, Object file) throws BundleException {
        try {
            PackedVm said = Json.read(json, PackedVm.class);
            require(said.vm().name().matches("[a-z0-9-]{1,40}"));
            said.vm().requireNoDirectories();
            SaveRestrictions.requireUnshared(said.vm());
            PackedVm known = of(said.vm(), Objects.toString(said.made(), ""), false);
            new PackedVmValidator(known).validateVm();
            PackedVmValidator original = new PackedVmValidator(said);
            original.validateRegions();
            original.validatePolicy();
            Wants wants = said.wants();
            if (wants != null && known.hasMemory()) { // A resumed guest cannot mount a host directory.
                wants = new Wants(wants.ports(), List.of(), wants.hostMode());
            }
            boolean none =
                    wants == null || (wants.ports().isEmpty() && wants.folders().isEmpty());
            return new PackedVm(known.made(), known.vm(), none ? null : wants, said.regionsKey(), said.policy());
        } catch (ClusterException | IllegalArgumentException | NullPointerException e) {
            throw new BundleException(
                    "the VM description in " + file
                            + " is invalid and was not written by 'stardust pack': ask the bundle's author for a new file"
                            + (e instanceof ClusterException
                                    ? " (" + e.getMessage().replaceAll("\\p{Cntrl}", "?") + ")"
                                    : ""),
                    e);
        }
    }

    /** See {@link PackedContent#chunks}. */
    Set<ChunkId> chunks(ChunkSource source) throws IOException {
        return new PackedContent(this).chunks(source);
    }
}

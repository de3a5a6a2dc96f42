package dev.stardust.vm.bundle;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.vm.catalog.ImageLinux;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What a bundle says of its VM. Nothing in it names anything of a host, on neither side: who wrote a bundle is to have no file, folder or
 * network of who runs it.
 *
 * @param made when its moment was, as of ISO 8601
 * @param vm the VM, as the registry has it; secrets by their names alone
 * @param wants what it had of its host, or null for nothing
 */
public record PackedVm(String made, ResolvedSpec vm, @JsonInclude(JsonInclude.Include.NON_NULL) Wants wants) {
    private static final int MOST_CPUS = 32;
    private static final int MOST_DISKS = 8;

    private static final int MOST_NETWORKS = 4;
    private static final int LEAST_MIB = 8;
    private static final int MOST_WAIT_S = 24 * 3600;
    private static final Pattern HOST_NAME = Pattern.compile("[A-Za-z0-9_]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9_])?");

    /** Kernels, their initrds and modules are files of hosts before they are anything else. */
    public static final long MOST_BOOT_BYTES = 1 << 30;

    private static final long MOST_STATE_BYTES = 15 << 20;

    /**
     * What is told to who runs it, and is given by nobody else.
     *
     * @param ports those that led to it; of their addresses loopback alone is kept
     * @param folders where in the guest it had folders of its host, each with {@code :ro} behind it if it only read
     */
    public record Wants(List<PortForward> ports, List<String> folders) {
        public Wants {
            ports = ports.stream()
                    .map(port -> new PortForward(
                            port.hostPort(),
                            port.guestPort(),
                            "127.0.0.1".equals(port.address()) ? port.address() : null,
                            port.protocol()))
                    .toList();
            folders = List.copyOf(folders);
            require(folders.stream().allMatch(path -> VolumeMount.wrongPath(path.replaceFirst(":ro$", ""))
                    .isEmpty()));
        }

        private static Wants of(ResolvedSpec vm) {
            List<String> folders = vm.extras().folders().stream()
                    .map(folder -> folder.path() + (folder.readOnly() ? ":ro" : ""))
                    .toList();
            return folders.isEmpty() && vm.hostPorts().isEmpty() ? null : new Wants(vm.hostPorts(), folders);
        }

        /** The options of {@code run} that give it all that. */
        public String options() {
            return Stream.concat(
                            ports.stream().map(port -> "-p " + port),
                            folders.stream().map(path -> "-v FOLDER:" + path))
                    .collect(Collectors.joining(" "));
        }
    }

    /** One that had nothing of its host. */
    public PackedVm(String made, ResolvedSpec vm) {
        this(made, vm, null);
    }

    /**
     * A VM that was saved.
     *
     * @param disksAlone whether its memory stays behind
     * @throws ClusterException REFUSED that says what it has of its host
     */
    public static PackedVm of(ResolvedSpec saved, String made, boolean disksAlone) {
        for (String file : saved.boot().files()) {
            if (StoredBootFile.named(file).isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED, "VM " + saved.name() + " starts from a file of a host (" + file + ")");
            }
        }
        saved.withFolders(List.of()).requireSavable();
        for (VolumeMount volume : saved.extras().volumes()) {
            if (volume.readOnly()) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "VM " + saved.name() + " only reads the volume " + volume.name()
                                + ", which is its cluster's and not its own: give it one that it may write to, see 'stardust volume clone'");
            }
        }
        return new PackedVm(made, travelling(saved, disksAlone || saved.memory() == null), Wants.of(saved));
    }

    private static ResolvedSpec travelling(ResolvedSpec vm, boolean disksAlone) {
        return new ResolvedSpec(
                vm.name(),
                vm.memoryMib(),
                vm.cpus(),
                vm.boot(),
                vm.disks().stream().map(disk -> disk.now(disk.manifest())).toList(),
                vm.networks().stream()
                        .map(nic -> new ResolvedSpec.Nic(null, null, nic.mtu(), nic.limitMbits(), List.of(), null))
                        .toList(),
                vm.withFolders(List.of()).extras(),
                null,
                disksAlone ? null : vm.memory(),
                disksAlone ? null : vm.state(),
                // Only a worker of its own may connect to sockets; and saved states of strangers meet no other VM.
                vm.strict() || vm.extras().vsock() || !disksAlone,
                null,
                disksAlone ? Hypervisor.AUTO : vm.hypervisor(),
                vm.linux(),
                vm.workload() == null ? null : vm.workload().withSecrets(nameless(vm.workload())),
                null,
                vm.id());
    }

    private static Map<String, String> nameless(Workload workload) {
        Map<String, String> names = new LinkedHashMap<>();
        workload.secrets().keySet().forEach(name -> names.put(name, ""));
        return names;
    }

    /** Whether its memory is there, and not its disks alone. */
    public boolean hasMemory() {
        return vm.memory() != null;
    }

    /** The VM's name. */
    public String name() {
        return vm.name();
    }

    /** Its size, for people. */
    public String size() {
        return vm.memoryMib() + " MiB of memory, CPUs: " + vm.cpus().count() + ", disks: "
                + vm.disks().size()
                + (vm.extras().volumes().isEmpty()
                        ? ""
                        : ", volumes: " + vm.extras().volumes().size());
    }

    /** Names of the secrets that its command finds. */
    public Set<String> secrets() {
        return vm.workload() == null ? Set.of() : vm.workload().secrets().keySet();
    }

    /** The same with these files of its host as its secrets. */
    public PackedVm withSecrets(Map<String, String> files) {
        return vm.workload() == null
                ? this
                : new PackedVm(
                        made,
                        vm.withSystem(vm.disks(), vm.linux(), vm.workload().withSecrets(files)),
                        wants);
    }

    /** The same without its memory. */
    public PackedVm disksAlone() {
        return new PackedVm(made, of(vm, made, true).vm(), wants);
    }

    /** As a bundle has it. */
    public String json() {
        return Json.write(this);
    }

    /**
     * Reads one that anybody may have written.
     *
     * @param file for whom it may concern
     */
    public static PackedVm ofJson(String json, Object file) throws BundleException {
        try {
            PackedVm said = Json.read(json, PackedVm.class);
            require(said.vm().name().matches("[a-z0-9-]{1,40}"));
            said.vm().requireNoFolders();
            PackedVm known = of(said.vm(), Objects.toString(said.made(), ""), false);
            known.requireSound();
            return new PackedVm(known.made(), known.vm(), said.wants());
        } catch (ClusterException | IllegalArgumentException | NullPointerException e) {
            throw new BundleException(
                    "what " + file
                            + " says of its VM is nothing that 'stardust pack' writes: ask who made it for another"
                            + (e instanceof ClusterException
                                    ? " (" + e.getMessage().replaceAll("\\p{Cntrl}", "?") + ")"
                                    : ""),
                    e);
        }
    }

    private void requireSound() {
        require(vm.memoryMib() >= LEAST_MIB && vm.memoryMib() <= MemoryLayout.MOST_MIB);
        require(vm.cpus().count() > 0 && vm.cpus().count() <= MOST_CPUS);
        require(vm.linux() == null || !vm.disks().isEmpty());
        require(vm.id() == null || vm.id().matches("[0-9a-f]{32}"));
        require(HOST_NAME.matcher(vm.hostName()).matches());
        require(vm.patienceS() >= 0 && vm.patienceS() <= MOST_WAIT_S);
        HealthCheck health = vm.workload() == null ? null : vm.workload().health();
        require(health == null
                || (!health.command().isEmpty()
                        && isWait(health.intervalS())
                        && isWait(health.timeoutS())
                        && health.retries() >= 1));
        require(vm.disks().size() <= MOST_DISKS && vm.networks().size() <= MOST_NETWORKS);
        require(vm.boot().modules().size() <= Boot.MOST_MODULES);
        vm.boot().modules().forEach(module -> require(module.path() != null && module.args() != null));
        vm.networks().forEach(ResolvedSpec.Nic::wanted); // Which looks at its fields.
        require((vm.memory() == null) == (vm.state() == null));
        vm.extras().devices().forEach((kind, setting) -> require(isDisc(kind) || setting.isBoolean()));
        requireOwnVolumes();
        parts().forEach(part -> requireId(part.manifest()));
        if (hasMemory()) {
            requireId(vm.state());
            require(vm.hypervisor() != Hypervisor.AUTO);
        }
    }

    /** One without content would be whichever the cluster has by that name. */
    private void requireOwnVolumes() {
        List<VolumeMount> volumes = vm.extras().volumes();
        require(volumes.size() <= MOST_DISKS && (volumes.isEmpty() || vm.linux() != null));
        require(volumes.stream().map(VolumeMount::name).distinct().count() == volumes.size());
        for (VolumeMount volume : volumes) {
            require(volume.content() != null);
            require(VolumeMount.wrongName(volume.name()).isEmpty());
            require(VolumeMount.wrongPath(volume.path()).isEmpty());
            require(volume.sizeMib() >= VolumeMount.LEAST_SIZE_MIB && volume.sizeMib() <= VolumeMount.MOST_SIZE_MIB);
        }
    }

    private static boolean isWait(int seconds) {
        return seconds >= 1 && seconds <= MOST_WAIT_S;
    }

    private static boolean isDisc(String kind) {
        return kind.equals("cd");
    }

    /** Ids are also names of files. */
    private static void requireId(String id) {
        require(id.matches("[0-9a-f]{64}"));
    }

    private static void require(boolean sound) {
        if (!sound) {
            throw new IllegalArgumentException("no such VM");
        }
    }

    /** Something that is cut into chunks, and how many bytes it can have. */
    private record Part(String manifest, long mostBytes) {}

    /** All of these, in the order in which a start needs them. */
    private List<Part> parts() {
        List<Part> all = new ArrayList<>();
        ImageLinux linux = vm.linux();
        if (linux != null) {
            Stream.of(linux.kernel(), linux.initrd(), linux.modules())
                    .filter(Objects::nonNull)
                    .forEach(file -> all.add(new Part(file.manifest(), MOST_BOOT_BYTES)));
        }
        vm.boot().storedFiles().forEach(file -> all.add(new Part(file.manifest(), MOST_BOOT_BYTES)));
        if (hasMemory()) {
            if (vm.hypervisor() == Hypervisor.QEMU) {
                all.add(new Part(vm.state(), MOST_STATE_BYTES));
            }
            all.add(new Part(vm.memory(), (long) vm.memoryMib() << 20));
        }
        vm.disks().forEach(disk -> all.add(new Part(disk.manifest(), Long.MAX_VALUE)));
        vm.extras().volumes().forEach(volume -> all.add(new Part(volume.content(), (long) volume.sizeMib() << 20)));
        JsonNode disc = vm.extras().devices().get("cd");
        if (disc != null) {
            all.add(new Part(disc.asText(), Long.MAX_VALUE));
        }
        return all;
    }

    /** The chunks that it is made of, each once, in the order in which a start needs them. */
    Set<ChunkId> chunks(ChunkSource source) throws IOException {
        Set<ChunkId> all = new LinkedHashSet<>();
        if (hasMemory() && vm.hypervisor() == Hypervisor.KVM) {
            all.add(ChunkId.ofHex(vm.state()));
        }
        for (Part part : parts()) {
            ManifestStore.forEach(
                    ChunkId.ofHex(part.manifest()), source, ManifestStore.MAX_EXTENTS, part.mostBytes(), all::add);
        }
        return all;
    }
}

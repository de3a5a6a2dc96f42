package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonValue;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.vm.spec.device.DeviceKind;
import dev.stardust.vm.spec.device.DeviceKinds;
import dev.stardust.vm.spec.device.DeviceOption;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The optional devices, mounts and settings of a VM. This record passes from the deployment file to the host as a whole,
 * so it is the place for a new field whose change needs a restart. Other new fields belong in {@link RunPolicy}.
 *
 * @param devices device settings, keyed by {@link DeviceKind#key}
 * @param volumes named volumes, which outlive the VM
 * @param folders shared host directories
 * @param persistentMemory the VM's persistent memory, or null
 * @param shape its hotplug limits and topology
 * @param hardware its running or saved machine; null before it boots, and if it does not support hotplug
 * @param dedup whether the writes to its disks are deduplicated; null for the default, which depends on its isolation
 * @param durability {@code replicated}, or {@code auto} if the cluster chose that, if the flushed writes to its own disks are also
 *     stored on other hosts; otherwise null
 * @param imageVolumes the durability of the volumes for the image's {@code VOLUME} paths; null if those get no volumes, and once the VM is resolved
 * @param shares the volumes that it uses together with other VMs
 * @param fileServer whether it exports its volume to other VMs
 * @param log the settings of its log; null for the defaults
 */
public record MachineOptions(
        @JsonAnySetter Map<String, JsonNode> devices,
        List<VolumeMount> volumes,
        List<BindMount> folders,
        PersistentMemory persistentMemory,
        Shape shape,
        Hardware hardware,
        Boolean dedup,
        String durability,
        String imageVolumes,
        List<SharedMount> shares,
        boolean fileServer,
        LogSettings log) {
    /** No optional devices or mounts. */
    public static final MachineOptions NONE = builder().build();

    /** The fields that a container cannot use, apart from the devices. */
    static final List<String> VM_ONLY = List.of("maxCpus", "maxMemory", "sockets", "persistentMemory", "secureBoot");

    static final String REPLICATED = "replicated";
    private static final String CD = "cd";
    private static final String VSOCK = "vsock";

    /** Always serialized, even when off. Deploys compare digests of this JSON, so its form must not change. */
    private static final Set<String> ALWAYS_SERIALIZED = Set.of("rng", VSOCK, "balloon", "terminal");

    public MachineOptions {
        devices = DeviceKinds.known(devices);
        // Older versions omit these fields.
        volumes = volumes == null ? List.of() : List.copyOf(volumes);
        folders = folders == null ? List.of() : List.copyOf(folders);
        shares = shares == null ? List.of() : List.copyOf(shares);
        shape = shape == null ? Shape.DEFAULT : shape;
    }

    /** Reads these fields of a VM in a deployment file. Errors are recorded in the reader. */
    static MachineOptions read(FieldReader in, int cpus, int memoryMib, FileScope file) {
        Map<String, JsonNode> devices = readDevices(in);
        VolumeFields mounts = VolumeFields.read(in, file);
        PersistentMemory persistent = PersistentMemoryFields.read(
                in, memoryMib, devices.get("balloon").asBoolean());
        boolean dedup = in.flag("dedup", true);
        boolean replicated = in.text("durability", "local", VolumeFields.DURABILITY, "local or replicated")
                .equals(REPLICATED);
        return builder()
                .devices(devices)
                .volumes(mounts.volumes())
                .folders(mounts.folders())
                .shares(mounts.shares())
                .log(LogSettings.read(in))
                .persistentMemory(persistent)
                .dedup(in.has("dedup") ? dedup : null)
                .durability(replicated ? REPLICATED : null)
                .imageVolumes(in.text("imageVolumes", null, VolumeFields.DURABILITY, "local or replicated"))
                .shape(VmLimits.readShape(in, cpus, memoryMib))
                .build();
    }

    private static Map<String, JsonNode> readDevices(FieldReader in) {
        Map<String, JsonNode> devices = new HashMap<>();
        for (DeviceKind kind : DeviceKinds.ALL) {
            DeviceOption option = kind.option();
            JsonNode wanted = option.isFlag()
                    ? BooleanNode.valueOf(in.flag(option.name(), false))
                    : kind.wanted(in.text(option.name(), null, option.values(), option.rule()));
            devices.put(kind.key(), wanted);
        }
        return devices;
    }

    /** Serializes everything as one flat JSON object. An unset field is omitted, so that existing digests stay valid. */
    @JsonValue
    Map<String, Object> json() {
        Map<String, Object> all = new LinkedHashMap<>();
        DeviceKinds.ALL.forEach(kind -> {
            if (devices.containsKey(kind.key()) || ALWAYS_SERIALIZED.contains(kind.key())) {
                all.put(kind.key(), devices.getOrDefault(kind.key(), BooleanNode.FALSE));
            }
        });
        all.put("volumes", volumes);
        if (!folders.isEmpty()) {
            all.put("folders", folders);
        }
        if (persistentMemory != null) {
            all.put("persistentMemory", persistentMemory);
        }
        if (!shape.equals(Shape.DEFAULT)) {
            all.put("shape", shape);
        }
        if (hardware != null) {
            all.put("hardware", hardware);
        }
        if (dedup != null) {
            all.put("dedup", dedup);
        }
        if (durability != null) {
            all.put("durability", durability);
        }
        if (imageVolumes != null) {
            all.put("imageVolumes", imageVolumes);
        }
        if (!shares.isEmpty()) {
            all.put("shares", shares);
        }
        if (log != null) {
            all.put("log", log);
        }
        if (fileServer) {
            all.put("fileServer", true);
        }
        return all;
    }

    /** Whether the VM mounts any volume or host directory. */
    public boolean mounts() {
        return !volumes.isEmpty() || !folders.isEmpty() || !shares.isEmpty();
    }

    /** Returns the mount points of all volumes and host directories. */
    public List<String> mountPoints() {
        return Stream.of(
                        volumes.stream().map(VolumeMount::path),
                        folders.stream().map(BindMount::path),
                        shares.stream().map(SharedMount::path))
                .flatMap(paths -> paths)
                .toList();
    }

    /** Whether the VM mounts or serves a shared volume. */
    public boolean usesNfs() {
        return fileServer || !shares.isEmpty();
    }

    /** Whether the VM's own disks are replicated. */
    public boolean replicatesDisks() {
        return durability != null;
    }

    /** Whether the vsock device is enabled. */
    public boolean vsock() {
        return devices.containsKey(VSOCK);
    }

    /** Returns the ISO image in the CD drive, or null if the VM has no drive. */
    public String cd() {
        return devices.containsKey(CD) ? devices.get(CD).asText() : null;
    }

    /** Returns a copy with other volumes. */
    public MachineOptions withVolumes(List<VolumeMount> others) {
        return toBuilder().volumes(others).build();
    }

    /** Returns a copy with another image name or manifest id in the CD drive. */
    public MachineOptions withCd(String other) {
        Map<String, JsonNode> all = new LinkedHashMap<>(devices);
        all.put(CD, TextNode.valueOf(other));
        return toBuilder().devices(all).build();
    }

    /** Returns a copy with other host directories. */
    public MachineOptions withDirectories(List<BindMount> others) {
        return toBuilder().folders(others).build();
    }

    /** Returns the regions that the VM starts with, or null. See {@link PersistentMemory#content}. */
    public StoredSave regions() {
        return persistentMemory == null ? null : persistentMemory.content();
    }

    /** Returns a copy whose persistent memory, if it has any, starts with that content. */
    public MachineOptions withRegions(StoredSave content) {
        return persistentMemory == null
                ? this
                : toBuilder()
                        .persistentMemory(persistentMemory.withContent(content))
                        .build();
    }

    /** Returns a copy with other hotplug limits or another topology. */
    public MachineOptions withShape(Shape other) {
        return toBuilder().shape(other).build();
    }

    /** Returns a copy with another machine, or with none if {@code other} is null. */
    public MachineOptions withHardware(Hardware other) {
        return toBuilder().hardware(other).build();
    }

    /**
     * Returns a copy without the host-side settings. The guest cannot see those, so they do not affect a cached boot, and a
     * VM that starts from a snapshot or a base may override them.
     */
    public MachineOptions withoutHostSettings() {
        return toBuilder().dedup(null).durability(null).build();
    }

    /** Returns a copy with the host-side settings that {@code request} sets. See {@link #withoutHostSettings}. */
    public MachineOptions overriddenBy(MachineOptions request) {
        return toBuilder()
                .dedup(request.dedup == null ? dedup : request.dedup)
                .durability(request.durability == null ? durability : request.durability)
                .build();
    }

    /** Returns a builder with the defaults. */
    public static Builder builder() {
        return new Builder();
    }

    /** Returns a builder with the values of this record. */
    public Builder toBuilder() {
        return builder()
                .devices(devices)
                .volumes(volumes)
                .folders(folders)
                .persistentMemory(persistentMemory)
                .shape(shape)
                .hardware(hardware)
                .dedup(dedup)
                .durability(durability)
                .imageVolumes(imageVolumes)
                .shares(shares)
                .fileServer(fileServer)
                .log(log);
    }

    /** Creates and copies this record. */
    public static final class Builder {
        private Map<String, JsonNode> devices = Map.of();
        private List<VolumeMount> volumes;
        private List<BindMount> folders;
        private PersistentMemory persistentMemory;
        private Shape shape;
        private Hardware hardware;
        private Boolean dedup;
        private String durability;
        private String imageVolumes;
        private List<SharedMount> shares;
        private boolean fileServer;
        private LogSettings log;

        private Builder() {}

        public Builder devices(Map<String, JsonNode> value) {
            devices = value;
            return this;
        }

        public Builder volumes(List<VolumeMount> value) {
            volumes = value;
            return this;
        }

        public Builder folders(List<BindMount> value) {
            folders = value;
            return this;
        }

        public Builder persistentMemory(PersistentMemory value) {
            persistentMemory = value;
            return this;
        }

        public Builder shape(Shape value) {
            shape = value;
            return this;
        }

        public Builder hardware(Hardware value) {
            hardware = value;
            return this;
        }

        public Builder dedup(Boolean value) {
            dedup = value;
            return this;
        }

        public Builder durability(String value) {
            durability = value;
            return this;
        }

        Builder imageVolumes(String value) {
            imageVolumes = value;
            return this;
        }

        Builder shares(List<SharedMount> value) {
            shares = value;
            return this;
        }

        public Builder log(LogSettings value) {
            log = value;
            return this;
        }

        Builder fileServer(boolean value) {
            fileServer = value;
            return this;
        }

        public MachineOptions build() {
            return new MachineOptions(
                    devices,
                    volumes,
                    folders,
                    persistentMemory,
                    shape,
                    hardware,
                    dedup,
                    durability,
                    imageVolumes,
                    shares,
                    fileServer,
                    log);
        }
    }

    public MachineOptions withShares(List<SharedMount> others) {
        return toBuilder().shares(others).build();
    }
}

package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonValue;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.BooleanNode;
import com.fasterxml.jackson.databind.node.TextNode;
import dev.stardust.vm.device.DeviceKinds;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The optional devices and mounts of a VM, in addition to its disks and networks.
 *
 * @param devices device settings, keyed by {@link dev.stardust.vm.device.DeviceKind#key}
 * @param volumes named volumes, which outlive the VM
 * @param folders shared host directories
 * @param persistentMemory the VM's persistent memory, or null
 * @param shape its hotplug limits and topology
 * @param hardware its running or saved machine; null before it boots, and if it does not support hotplug
 * @param dedup whether the writes to its disks are deduplicated; null for the default, which depends on its isolation
 */
public record Extras(
        @JsonAnySetter Map<String, JsonNode> devices,
        List<VolumeMount> volumes,
        List<FolderMount> folders,
        PersistentMemory persistentMemory,
        Shape shape,
        Hardware hardware,
        Boolean dedup) {
    /** No optional devices or mounts. */
    public static final Extras NONE = new Extras(Map.of(), List.of());

    private static final String CD = "cd";
    private static final String VSOCK = "vsock";

    /** Always serialized, even when off. Deploys compare digests of this JSON, so its form must not change. */
    private static final Set<String> ALWAYS_SERIALIZED = Set.of("rng", VSOCK, "balloon", "terminal");

    public Extras {
        devices = DeviceKinds.known(devices);
        // Older versions omit these fields.
        volumes = volumes == null ? List.of() : List.copyOf(volumes);
        folders = folders == null ? List.of() : List.copyOf(folders);
        shape = shape == null ? Shape.DEFAULT : shape;
    }

    /** Creates a value with the default for deduplication. */
    public Extras(
            Map<String, JsonNode> devices,
            List<VolumeMount> volumes,
            List<FolderMount> folders,
            PersistentMemory persistentMemory,
            Shape shape,
            Hardware hardware) {
        this(devices, volumes, folders, persistentMemory, shape, hardware, null);
    }

    /** Creates a value with the default shape. */
    public Extras(
            Map<String, JsonNode> devices,
            List<VolumeMount> volumes,
            List<FolderMount> folders,
            PersistentMemory persistentMemory) {
        this(devices, volumes, folders, persistentMemory, null, null);
    }

    /** Creates a value without persistent memory. */
    public Extras(Map<String, JsonNode> devices, List<VolumeMount> volumes, List<FolderMount> folders) {
        this(devices, volumes, folders, null);
    }

    /** Creates a value without host directories. */
    public Extras(Map<String, JsonNode> devices, List<VolumeMount> volumes) {
        this(devices, volumes, List.of());
    }

    /** Serializes devices and mounts as one flat JSON object. */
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
        return all;
    }

    /** Whether the VM mounts any volume or host directory. */
    public boolean mounts() {
        return !volumes.isEmpty() || !folders.isEmpty();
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
    public Extras withVolumes(List<VolumeMount> others) {
        return new Extras(devices, others, folders, persistentMemory, shape, hardware, dedup);
    }

    /** Returns a copy with another image name or manifest id in the CD drive. */
    public Extras withCd(String other) {
        Map<String, JsonNode> all = new LinkedHashMap<>(devices);
        all.put(CD, TextNode.valueOf(other));
        return new Extras(all, volumes, folders, persistentMemory, shape, hardware, dedup);
    }

    /** Returns a copy with other host directories. */
    public Extras withFolders(List<FolderMount> others) {
        return new Extras(devices, volumes, others, persistentMemory, shape, hardware, dedup);
    }

    /** Returns the regions that the VM starts with, or null. See {@link PersistentMemory#content}. */
    public StoredSave regions() {
        return persistentMemory == null ? null : persistentMemory.content();
    }

    /** Returns a copy whose persistent memory, if it has any, starts with that content. */
    public Extras withRegions(StoredSave content) {
        return persistentMemory == null ? this : withPersistentMemory(persistentMemory.withContent(content));
    }

    /** Returns a copy with other persistent memory. */
    public Extras withPersistentMemory(PersistentMemory other) {
        return new Extras(devices, volumes, folders, other, shape, hardware, dedup);
    }

    /** Returns a copy with other hotplug limits or another topology. */
    public Extras withShape(Shape other) {
        return new Extras(devices, volumes, folders, persistentMemory, other, hardware, dedup);
    }

    /** Returns a copy with another machine, or with none if {@code other} is null. */
    public Extras withHardware(Hardware other) {
        return new Extras(devices, volumes, folders, persistentMemory, shape, other, dedup);
    }

    /** Returns a copy with another choice of deduplication, or with the default if {@code other} is null. */
    public Extras withDedup(Boolean other) {
        return new Extras(devices, volumes, folders, persistentMemory, shape, hardware, other);
    }

    /** Whether the VM or one of its volumes sets {@code dedup}. */
    public boolean setsDedup() {
        return dedup != null || volumes.stream().anyMatch(volume -> volume.dedup() != null);
    }
}

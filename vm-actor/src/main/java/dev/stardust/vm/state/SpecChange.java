package dev.stardust.vm.state;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.Shape;
import dev.stardust.vm.spec.VmLimits;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.Workload;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;

/** Pure functions that compare and merge an existing VM's spec with a new spec during a deploy or a restore. */
public final class SpecChange {
    /** The field that users see for a disk that grows. */
    public static final String DISK_SIZE = "diskSize";

    /** The deployment file's names for fields of {@link ResolvedSpec}. */
    private static final Map<String, String> FILE_FIELD_NAMES = new LinkedHashMap<>();

    static {
        FILE_FIELD_NAMES.put("memoryMib", "memory");
        FILE_FIELD_NAMES.put("boot", "kernel, args or fastBoot");
        FILE_FIELD_NAMES.put("linux", "kernel");
        FILE_FIELD_NAMES.put("workload", "command or environment");
        FILE_FIELD_NAMES.put("strict", "isolation");
        FILE_FIELD_NAMES.put("folders", "volumes");
        FILE_FIELD_NAMES.put("shares", "shared volumes");
        FILE_FIELD_NAMES.put("terminal", "console");
    }

    /** Fields of {@link ResolvedSpec} that describe the saved state that a VM resumes. They are reported as one. */
    private static final Set<String> SAVED_STATE = Set.of("base", "memory", "state", "itself");

    private SpecChange() {}

    /**
     * Returns the new spec with the VM's existing disks and the Linux that booted from them. The VM's writes are
     * relative to the old image content, even if the image has since been replaced. New disks are added.
     *
     * @param sameCommand whether the file's command settings are unchanged; the old image's defaults are then kept
     *     too
     */
    public static ResolvedSpec keepingDisks(ResolvedSpec before, ResolvedSpec wanted, boolean sameCommand) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>();
        for (int i = 0; i < Math.max(before.disks().size(), wanted.disks().size()); i++) {
            if (i >= before.disks().size()) {
                disks.add(wanted.disks().get(i));
            } else if (i >= wanted.disks().size()) {
                disks.add(before.disks().get(i));
            } else {
                disks.add(wanted.disks().get(i).withContentOf(before.disks().get(i)));
            }
        }
        boolean bothLinux = before.linux() != null && wanted.linux() != null;
        boolean oldCommand = bothLinux && sameCommand && hasOtherImages(before, wanted);
        return wanted.withSystem(
                disks, bothLinux ? before.linux() : wanted.linux(), oldCommand ? before.workload() : wanted.workload());
    }

    /** Whether the image requested for any disk differs from the image that the disk was created from. */
    public static boolean hasOtherImages(ResolvedSpec before, ResolvedSpec wanted) {
        for (int i = 0; i < Math.min(before.disks().size(), wanted.disks().size()); i++) {
            if (!before.disks().get(i).origin().equals(wanted.disks().get(i).origin())) {
                return true;
            }
        }
        return false;
    }

    /** Whether {@code vm} has a disk of another image than {@code wanted} names, also after a restore. */
    public static boolean hasOtherImages(VmEntry vm, ResolvedSpec wanted) {
        return hasOtherImages(namingImages(vm.spec(), vm), wanted);
    }

    /**
     * Returns a saved state of {@code vm} in which each disk names its image. Older versions recorded no image in a snapshot or in a VM
     * that they restored. Such a disk counts as one of the image that the VM was created from.
     */
    public static ResolvedSpec namingImages(ResolvedSpec saved, VmEntry vm) {
        List<ResolvedSpec.Disk> made = vm.asMade().spec().disks();
        List<ResolvedSpec.Disk> has = vm.spec().disks();
        List<ResolvedSpec.Disk> disks = new ArrayList<>(saved.disks());
        for (int i = 0; i < Math.min(disks.size(), made.size()); i++) {
            ResolvedSpec.Disk disk = disks.get(i);
            boolean inherited = i < has.size()
                    && has.get(i).image() == null
                    && has.get(i).manifest().equals(disk.image());
            if (disk.image() == null || disk.imageUnknown() != null || inherited) {
                disks.set(
                        i,
                        new ResolvedSpec.Disk(
                                disk.manifest(),
                                disk.readOnly(),
                                disk.limit(),
                                made.get(i).origin()));
            }
        }
        return saved.withSystem(disks, saved.linux(), saved.workload());
    }

    /** Returns the spec that boots the configuration of {@code wanted} from the disks and volumes of a restored VM. */
    public static ResolvedSpec reconfigured(ResolvedSpec restored, ResolvedSpec wanted) {
        ResolvedSpec next = keepingDisks(restored, wanted.booting(), false)
                .withRegions(restored.extras().regions());
        if (hidesWrites(restored, wanted)) {
            next = next.withSystem(restored.disks(), next.linux(), next.workload());
        }
        return next.withVolumes(next.extras().volumes().stream()
                .map(mount -> restored.extras().volumes().stream()
                        .filter(had -> had.name().equals(mount.name()))
                        .findFirst()
                        .map(had -> mount.now(had.content()).sized(had.sizeMib()))
                        .orElse(mount.now(null)))
                .toList());
    }

    /** Returns {@code earlier} with those disks of {@code now} that come from the same image. */
    static ResolvedSpec onSameImages(ResolvedSpec earlier, ResolvedSpec now) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(earlier.disks());
        for (int i = 0; i < Math.min(disks.size(), now.disks().size()); i++) {
            ResolvedSpec.Disk had = disks.get(i);
            ResolvedSpec.Disk has = now.disks().get(i);
            if (had.origin().equals(has.origin()) && !had.manifest().equals(has.manifest())) {
                disks.set(i, had.withContentOf(has));
            }
        }
        return disks.equals(earlier.disks())
                ? earlier
                : earlier.booting().withSystem(disks, earlier.linux(), earlier.workload());
    }

    /** Returns {@code earlier} with a {@code max} of persistent memory that can hold the saves of {@code now}. */
    static ResolvedSpec keepingMemorySize(ResolvedSpec earlier, ResolvedSpec now) {
        PersistentMemory had = earlier.extras().persistentMemory();
        PersistentMemory has = now.extras().persistentMemory();
        return had == null || has == null || has.maxMib() <= had.maxMib()
                ? earlier
                : earlier.booting()
                        .withExtras(earlier.extras().toBuilder()
                                .persistentMemory(had.withMax(has.maxMib()))
                                .build());
    }

    /** Returns the fields in which a restored VM differs from {@code wanted}. Saved state and a host's choices do not count. */
    public static List<String> outdated(ResolvedSpec restored, ResolvedSpec wanted) {
        ResolvedSpec has = reconfigured(restored, restored);
        ResolvedSpec next = keepingAddresses(has, reconfigured(restored, wanted));
        return differences(has, next.hypervisor() == Hypervisor.AUTO ? next.on(has.hypervisor()) : next);
    }

    /**
     * Returns {@code vm} on these disks, with the vCPUs, memory, shape, networks and mounts of {@code other}. The
     * result boots, because saved memory fits only the machine that it was saved from.
     */
    public static ResolvedSpec withResourcesOf(ResolvedSpec vm, ResolvedSpec other, List<ResolvedSpec.Disk> disks) {
        List<VolumeMount> volumes = other.extras().volumes().stream()
                .map(mount -> vm.extras().volumes().stream()
                        .filter(had -> had.name().equals(mount.name()))
                        .findFirst()
                        .map(had -> mount.now(had.content()).sized(had.sizeMib()))
                        .orElse(mount.now(null)))
                .toList();
        List<ResolvedSpec.Nic> nics = new ArrayList<>(other.networks());
        List<ResolvedSpec.Nic> addressed = keepingAddresses(other, vm).networks();
        for (int i = 0; i < Math.min(nics.size(), addressed.size()); i++) {
            // The addresses that a host assigned are no change.
            if (addressed.get(i).equals(nics.get(i))) {
                nics.set(i, vm.networks().get(i));
            }
        }
        return vm.booting()
                .withCpuFeatures(null)
                .sized(other.cpus().count(), other.memoryMib())
                .withSystem(disks, vm.linux(), vm.workload())
                .withNetworks(nics)
                .withExtras(vm.extras()
                        .withVolumes(volumes)
                        .withDirectories(other.extras().folders())
                        .withShape(other.extras().shape())
                        .withHardware(null));
    }

    /**
     * Returns an earlier state of a VM with the resources that the VM has {@code now}. The disks that it had then keep
     * their content and size.
     */
    public static ResolvedSpec withResourcesOf(ResolvedSpec earlier, ResolvedSpec now) {
        List<ResolvedSpec.Disk> disks = new ArrayList<>(now.disks());
        for (int i = 0; i < Math.min(disks.size(), earlier.disks().size()); i++) {
            if (i == 0 || disks.get(i).origin().equals(earlier.disks().get(i).origin())) {
                disks.set(i, earlier.disks().get(i));
            }
        }
        return withResourcesOf(earlier, now, disks);
    }

    /** Returns the fields that differ after {@link #withResourcesOf}, where a disk with another manifest has grown. */
    public static List<String> resourceDifferences(ResolvedSpec before, ResolvedSpec after) {
        ResolvedSpec grown = onSameImages(before.booting(), after);
        Set<String> fields = new TreeSet<>(differences(grown, keepingAddresses(grown, after.booting())));
        if (!grown.disks().equals(before.disks())) {
            fields.add(DISK_SIZE);
        }
        return List.copyOf(fields);
    }

    /**
     * Whether a failover must not use the snapshots from before this change. They may hold stale data of an added local
     * volume, or the data of a deleted disk.
     */
    public static boolean outdatesSnapshots(ResolvedSpec before, ResolvedSpec after) {
        List<String> had =
                before.extras().volumes().stream().map(VolumeMount::name).toList();
        return after.disks().size() < before.disks().size()
                || after.extras().volumes().stream()
                        .anyMatch(volume -> volume.replicated() == null && !had.contains(volume.name()));
    }

    /** Returns {@code vm} with those resources of {@code other} that {@code fields} name. */
    static ResolvedSpec withFieldsOf(ResolvedSpec vm, ResolvedSpec other, List<String> fields) {
        ResolvedSpec all = withResourcesOf(vm, other);
        Function<String, ResolvedSpec> source = field -> fields.contains(field) ? all : vm;
        // A size is valid only together with its limits and sockets.
        boolean wholeSize = !Collections.disjoint(fields, List.of("cpus", "memory", "maxCpus", "maxMemory"))
                && !Collections.disjoint(
                        vm.extras().shape().differences(all.extras().shape()),
                        List.of("sockets", "maxCpus", "maxMemory"));
        ResolvedSpec cpus = wholeSize ? all : source.apply("cpus");
        ResolvedSpec memory = wholeSize ? all : source.apply("memory");
        Shape shape =
                cpus.extras().shape().withNodeMemory(memory.extras().shape().nodeMemoryMib());
        for (int i = 0; i < Math.max(VmLimits.MAX_DISKS, VmLimits.MAX_NETWORKS); i++) {
            String disk = Shape.disk(i);
            String nic = Shape.network(i);
            shape = shape.withAttached(
                            disk, source.apply("disks").extras().shape().isAttached(disk))
                    .withAttached(nic, source.apply("networks").extras().shape().isAttached(nic));
        }
        ResolvedSpec mixed = SizeEdits.shaped(source.apply("volumes"), shape)
                .sized(cpus.cpus().count(), memory.memoryMib())
                .withNetworks(source.apply("networks").networks());
        return withResourcesOf(vm, mixed, source.apply("disks").disks());
    }

    /** Whether a writable disk would become read-only, which would hide the VM's writes. */
    public static boolean hidesWrites(ResolvedSpec before, ResolvedSpec wanted) {
        for (int i = 0; i < Math.min(before.disks().size(), wanted.disks().size()); i++) {
            if (wanted.disks().get(i).readOnly() && !before.disks().get(i).readOnly()) {
                return true;
            }
        }
        return false;
    }

    /** Returns the new spec with the VM's current network addresses, unless it sets another MAC address. */
    public static ResolvedSpec keepingAddresses(ResolvedSpec made, ResolvedSpec wanted) {
        List<ResolvedSpec.Nic> nics = new ArrayList<>(wanted.networks());
        for (int i = 0; i < Math.min(nics.size(), made.networks().size()); i++) {
            ResolvedSpec.Nic nic = nics.get(i);
            ResolvedSpec.Nic had = made.networks().get(i);
            if (nic.cluster() == null && (nic.mac() == null || nic.mac().equals(had.mac()))) {
                nics.set(i, nic.addressed(had.mac(), had.address()));
            }
        }
        return wanted.withNetworks(nics);
    }

    /** Whether the VM that a host created as {@code made} satisfies {@code wanted}. */
    public static boolean isMade(ResolvedSpec made, ResolvedSpec wanted) {
        // After a live change the entry no longer names the saved memory that the VM resumed.
        ResolvedSpec has = wanted.base() == null && made.extras().hardware() != null
                ? made.asWanted().booting()
                : made.asWanted();
        // A VM that has rebooted since it resumed saved memory no longer refers to that memory.
        ResolvedSpec same = keepingAddresses(has, has.base() == null ? wanted.booting() : wanted);
        return differences(has, same.hypervisor() == Hypervisor.AUTO ? same.on(has.hypervisor()) : same)
                .isEmpty();
    }

    /** Returns the changed fields that require a restart, named as in a deployment file. */
    public static List<String> differences(ResolvedSpec before, ResolvedSpec after) {
        JsonNode old = compared(before);
        JsonNode now = compared(after);
        TreeSet<String> fields = new TreeSet<>();
        old.fieldNames().forEachRemaining(fields::add);
        now.fieldNames().forEachRemaining(fields::add);
        fields.remove("spread"); // It matters only for placement.
        fields.remove("testGuest"); // Derived from other fields.
        String savedState = after.asWanted().base() == null ? "saved memory" : "base";
        TreeSet<String> different = new TreeSet<>();
        for (String field : fields) {
            if (field.equals("extras")) {
                addExtras(old.path(field), now.path(field), different);
            } else if (field.equals("workload") && differOnlyInSecrets(before.workload(), after.workload())) {
                different.add("secrets or files");
            } else if (!old.path(field).equals(now.path(field))) {
                different.add(SAVED_STATE.contains(field) ? savedState : FILE_FIELD_NAMES.getOrDefault(field, field));
            }
        }
        different.addAll(before.extras().shape().differences(after.extras().shape()));
        return List.copyOf(different);
    }

    private static boolean differOnlyInSecrets(Workload before, Workload after) {
        return before != null
                && after != null
                && !before.equals(after)
                && before.toBuilder().stored(after.stored()).build().equals(after);
    }

    /** Ignores volume sizes: a volume is resized separately, and only while no VM uses it. */
    private static JsonNode compared(ResolvedSpec spec) {
        ResolvedSpec wanted = spec.asWanted().withId(null).withRegions(null).withCpuFeatures(null);
        return Json.tree(wanted.withVolumes(wanted.extras().volumes().stream()
                .map(volume -> volume.sized(0))
                .toList()));
    }

    private static void addExtras(JsonNode old, JsonNode now, Set<String> different) {
        TreeSet<String> devices = new TreeSet<>();
        old.fieldNames().forEachRemaining(devices::add);
        now.fieldNames().forEachRemaining(devices::add);
        devices.remove("shape");
        devices.remove("hardware"); // The host chooses it at each boot.
        for (String device : devices) {
            if (!old.path(device).equals(now.path(device))) {
                different.add(FILE_FIELD_NAMES.getOrDefault(device, device));
            }
        }
    }
}

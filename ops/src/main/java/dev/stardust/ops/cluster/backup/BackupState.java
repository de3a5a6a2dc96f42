package dev.stardust.ops.cluster.backup;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.chunk.s3.BucketBackup;
import dev.stardust.cluster.kv.Entry;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.TierPin;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The description of a cluster in a backup to a bucket. It refers to hosts only by name, so it fits a new cluster.
 *
 * @param entries the entries of the cluster state that are restored unchanged
 * @param vms the VMs to start, on their saved disks
 * @param stopped the VMs that are restored without a start. Each also has a snapshot in {@code entries}
 * @param keyId the id of the cluster key, which persistent memory, secrets and certificates need; null if there is none
 */
public record BackupState(
        Map<String, String> entries,
        Map<String, Volume> volumes,
        Map<String, VmEntry> vms,
        Map<String, VmEntry> stopped,
        String keyId,
        List<String> warnings) {
    public BackupState {
        stopped = stopped == null ? Map.of() : stopped; // An older version saved these VMs only as snapshots.
    }

    private static final List<Kind<?>> KINDS = List.of(
            Kind.IMAGES,
            Kind.KERNELS,
            Kind.BASES,
            Kind.SNAPSHOTS,
            Kind.VOLUME_SNAPSHOTS,
            Kind.DEPLOYMENTS,
            Kind.REVISIONS,
            Kind.SCHEDULES,
            Kind.DEPLOYMENT_SNAPSHOTS,
            Kind.SNAPSHOT_FILES,
            Kind.SNAPSHOT_SCHEDULES,
            Kind.CLONES,
            Kind.EXPIRIES,
            Kind.QUOTAS,
            Kind.SECRETS,
            Kind.SECRET_VERSIONS,
            Kind.INGRESS,
            Kind.ISSUERS,
            Kind.CERTIFICATES,
            Kind.BOOT_CERTIFICATES,
            Kind.SIGNED_BUILDS,
            Kind.FIRST_READS,
            Kind.MEMORIES);

    /**
     * A volume, whose entry has the name of its host, and the manifest of its content at the time of the backup.
     *
     * @param warnings those of the backup's warnings that apply to this content
     */
    record Volume(
            VolumeEntry entry, String content, @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> warnings) {
        Volume {
            warnings = warnings == null ? List.of() : List.copyOf(warnings);
        }

        /** A volume that is restored under another name no longer belongs to the original deployment. */
        Volume ownedBy(VolumeOwner owner) {
            return new Volume(entry.withOwner(owner), content, warnings);
        }
    }

    /** Returns whether an entry of the cluster state belongs in {@link #entries}. */
    static boolean isPortable(String key) {
        return KINDS.stream().anyMatch(kind -> key.startsWith(kind.key("")))
                || key.equals(Kind.SETTINGS.key(Kind.DEFAULT_KERNEL))
                || key.startsWith(Kind.SETTINGS.key(TierPin.PREFIX))
                || Stream.of(ClusterSetting.values())
                        .anyMatch(setting -> key.equals(Kind.SETTINGS.key(setting.label())));
    }

    /** Parses and validates a backup's state, so that no unreadable entry reaches the cluster state. */
    static BackupState of(BucketBackup backup) {
        try {
            BackupState state = Json.read(backup.state(), BackupState.class);
            state.validate();
            return state;
        } catch (RuntimeException e) {
            // The exception's text would include the VMs' environment variables.
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the backup is damaged, or a newer version wrote it: upgrade Stardust, or choose another with --backup");
        }
    }

    private void validate() {
        Objects.requireNonNull(warnings);
        roots();
        entries.forEach(Kind::validate);
        Map<String, VmEntry> all = allVms();
        if (all.size() < vms.size() + stopped.size()
                || all.values().stream()
                        .flatMap(vm -> Stream.of(vm.spec(), vm.asMade().spec()))
                        .anyMatch(spec -> !spec.extras().folders().isEmpty())
                || !entries.keySet().stream().allMatch(BackupState::isPortable)
                || !all.entrySet().stream()
                        .allMatch(vm -> vm.getKey().equals(vm.getValue().spec().name()))
                || !Stream.concat(volumes.keySet().stream(), all.keySet().stream())
                        .allMatch(name -> VolumeMount.wrongName(name).isEmpty())) {
            throw new IllegalArgumentException("invalid name");
        }
    }

    Map<String, VmEntry> allVms() {
        Map<String, VmEntry> all = new TreeMap<>(vms);
        all.putAll(stopped);
        return all;
    }

    BucketBackup toBackup() {
        Roots roots = roots();
        return new BucketBackup(roots.manifests(), roots.chunks(), Json.write(this));
    }

    /** Returns the roots of each object, by its key in the cluster state. */
    Map<String, BucketBackup> rootsByKey() {
        Map<String, Roots> roots = new TreeMap<>();
        addRoots(key -> roots.computeIfAbsent(key, absent -> new Roots()));
        Map<String, BucketBackup> objects = new TreeMap<>();
        roots.forEach((key, own) -> objects.put(key, new BucketBackup(own.manifests(), own.chunks(), "")));
        return objects;
    }

    private Roots roots() {
        Roots roots = new Roots();
        addRoots(key -> roots);
        return roots;
    }

    private void addRoots(Function<String, Roots> byKey) {
        Map<String, String> all = new TreeMap<>(entries);
        allVms().forEach((name, vm) -> all.put(Kind.VMS.key(name), Kind.VMS.write(vm)));
        all.forEach((key, value) -> byKey.apply(key).add(new Entry(key, value, 0, 0, "")));
        volumes.forEach((name, volume) -> {
            Roots roots = byKey.apply(Kind.VOLUMES.key(name));
            roots.manifest(volume.content(), name);
            roots.manifest(volume.entry().origin(), name);
        });
    }

    /** Returns the keys of the entries of these kinds. */
    List<String> keys(Kind<?>... kinds) {
        return entries.keySet().stream()
                .filter(key -> Stream.of(kinds).anyMatch(kind -> key.startsWith(kind.key(""))))
                .toList();
    }

    Map<String, Integer> counts() {
        Map<String, Integer> counts = new LinkedHashMap<>();
        counts.put("images", keys(Kind.IMAGES).size());
        counts.put("kernels", keys(Kind.KERNELS).size());
        counts.put(
                "snapshots",
                keys(Kind.SNAPSHOTS, Kind.BASES, Kind.VOLUME_SNAPSHOTS).size());
        counts.put("volumes", volumes.size());
        counts.put("deployments", keys(Kind.DEPLOYMENTS).size());
        counts.put("vms", vms.size());
        counts.put("stopped", stopped.size());
        return counts;
    }
}

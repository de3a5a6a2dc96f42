package dev.stardust.ops.cluster.backup;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.resource.Buckets.RestoreSelection;
import dev.stardust.ops.workload.deployment.OwnVolumes;
import dev.stardust.vm.spec.DeployOverrides;
import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeOwner;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Reduces a backup to one volume, or to one deployment with its volumes and secrets. Has no side effects. */
final class BackupSelection {
    private BackupSelection() {}

    /** @param confinement returns the options of a deployment's copy, for the original's file */
    static BackupState of(BackupState all, RestoreSelection only, Function<StoredFile, DeployOverrides> confinement) {
        if ((only.volume() == null) == (only.deployment() == null)) {
            throw new ClusterException(ErrorCode.USAGE, "select either a volume or a deployment");
        }
        if (only.volume() != null) {
            return volume(all, only.volume(), Objects.requireNonNullElse(only.name(), only.volume()));
        }
        if (!all.entries().containsKey(Kind.DEPLOYMENTS.key(only.deployment()))) {
            throw missing("deployment", only.deployment(), namesOf(Kind.DEPLOYMENTS, all));
        }
        StoredFile file = StoredFile.of(all, only.deployment());
        BackupState deployment = deployment(all, only.deployment(), file);
        return withSnapshotWarnings(
                renames(only)
                        ? RenamedDeployment.of(deployment, only.deployment(), only.name(), file, confinement)
                        : deployment);
    }

    /** Returns whether the selection is a deployment that gets another name. */
    static boolean renames(RestoreSelection only) {
        return only.deployment() != null && only.name() != null && !only.name().equals(only.deployment());
    }

    private static BackupState volume(BackupState all, String volume, String name) {
        if (!all.volumes().containsKey(volume)) {
            throw missing("volume", volume, all.volumes().keySet());
        }
        if (!VolumeMount.wrongName(name).isEmpty()) {
            throw new ClusterException(ErrorCode.USAGE, VolumeMount.wrongName(name));
        }
        BackupState.Volume restored = asNew(all.volumes().get(volume));
        return new BackupState(
                Map.of(),
                Map.of(name, name.equals(volume) ? restored : restored.ownedBy(null)),
                Map.of(),
                Map.of(),
                all.keyId(),
                restored.warnings());
    }

    /** With its old id, a volume could be mistaken for files that the original has left on a host. */
    private static BackupState.Volume asNew(BackupState.Volume saved) {
        return new BackupState.Volume(saved.entry().withNewId(), saved.content(), saved.warnings());
    }

    private static BackupState deployment(BackupState all, String name, StoredFile file) {
        Set<String> keys = new HashSet<>(Set.of(
                Kind.DEPLOYMENTS.key(name),
                Kind.SCHEDULES.key(name),
                Kind.SNAPSHOT_SCHEDULES.key(name),
                Kind.CLONES.key(name)));
        all.keys(Kind.REVISIONS).stream()
                .filter(key -> key.startsWith(Kind.REVISIONS.key(name + "@")))
                .forEach(keys::add);
        Map<String, VmEntry> members = membersOf(name, all.allVms());
        List<ResolvedSpec> specs = new ArrayList<>();
        members.forEach((vm, entry) -> {
            keys.add(Kind.MEMORIES.key(vm));
            specs.add(entry.spec());
            addSecrets(entry.first(), keys);
        });
        List<String> warnings = new ArrayList<>();
        Set<String> substitutes = new HashSet<>();
        for (VmSpec vm : file.vms()) {
            if (!members.containsKey(vm.name())) {
                substituteOf(vm.name(), all)
                        .ifPresentOrElse(
                                snapshot -> {
                                    substitutes.add(snapshot.getKey());
                                    keys.add(Kind.SNAPSHOTS.key(snapshot.getKey()));
                                    specs.add(snapshot.getValue().spec());
                                },
                                () -> warnings.add(
                                        "VM " + vm.name() + " is not restored, because the backup lacks it"));
            }
        }
        Map<String, BackupState.Volume> volumes = new TreeMap<>();
        specs.forEach(spec -> addSecrets(spec, keys));
        Set<String> mounted = Stream.concat(
                        specs.stream()
                                .flatMap(spec -> spec.extras().volumes().stream())
                                .map(VolumeMount::name),
                        file.vms().stream()
                                .filter(vm -> !members.containsKey(vm.name()))
                                .flatMap(vm -> vm.extras().volumes().stream())
                                .flatMap(mount -> volumeFor(mount.name(), file.spec(), all).stream()))
                .collect(Collectors.toSet());
        mounted.stream()
                .filter(all.volumes()::containsKey)
                .forEach(volume -> volumes.put(volume, asNew(all.volumes().get(volume))));
        Set<String> names = new HashSet<>(mounted);
        names.addAll(members.keySet());
        file.vms().forEach(vm -> names.add(vm.name()));
        // The backup's warnings about other objects, and its names of snapshots, do not apply to this restore.
        all.warnings().stream()
                .filter(warning -> mentions(warning, names) && !mentions(warning, substitutes))
                .forEach(warnings::add);
        // The current version of a secret may be newer than those that the VMs use.
        for (String secret : namesOf(Kind.SECRETS, all)) {
            if (keys.contains(Kind.SECRETS.key(secret))) {
                keys.add(Kind.SECRET_VERSIONS.key(secret + "@" + all.entries().get(Kind.SECRETS.key(secret))));
            }
        }
        Map<String, String> entries = new TreeMap<>(all.entries());
        entries.keySet().retainAll(keys);
        return new BackupState(
                entries, volumes, membersOf(name, all.vms()), membersOf(name, all.stopped()), all.keyId(), warnings);
    }

    /** Returns the volume that a name in the file stands for. Another deployment may have taken the name itself. */
    private static Optional<String> volumeFor(String name, DeploymentSpec file, BackupState all) {
        BackupState.Volume named = all.volumes().get(name);
        if (file.prefix().isEmpty() || file.scopes().external().contains(name)) {
            return Optional.of(name);
        }
        VolumeOwner self = new VolumeOwner(file.name(), null);
        return all.volumes().entrySet().stream()
                .filter(volume -> self.equals(volume.getValue().entry().owner()))
                .map(Map.Entry::getKey)
                .filter(volume -> volume.equals(name) || OwnVolumes.isSubstitute(volume, name))
                .findFirst()
                .or(() -> Optional.of(name)
                        .filter(same -> named == null || named.entry().owner() == null));
    }

    private static void addSecrets(ResolvedSpec vm, Set<String> keys) {
        SecretReferences.usesOf(vm)
                .forEach(use ->
                        keys.addAll(List.of(Kind.SECRETS.key(use.secret()), Kind.SECRET_VERSIONS.key(use.key()))));
    }

    private static boolean mentions(String warning, Set<String> names) {
        return Stream.of(warning.split("[\\s,:;()/]+", -1)).anyMatch(names::contains);
    }

    /** Returns the snapshot that stands for a VM whose entry the backup omits, such as one with a host directory. */
    private static Optional<Map.Entry<String, SnapshotEntry>> substituteOf(String vm, BackupState all) {
        return snapshotsOf(all).entrySet().stream()
                .filter(snapshot -> snapshot.getValue().has(SnapshotEntry.BACKUP)
                        && snapshot.getValue().spec().name().equals(vm))
                .max(Comparator.comparing(snapshot -> snapshot.getValue().made()));
    }

    static Map<String, SnapshotEntry> snapshotsOf(BackupState backup) {
        Map<String, SnapshotEntry> snapshots = new TreeMap<>();
        namesOf(Kind.SNAPSHOTS, backup)
                .forEach(name -> snapshots.put(
                        name, Json.read(backup.entries().get(Kind.SNAPSHOTS.key(name)), SnapshotEntry.class)));
        return snapshots;
    }

    private static BackupState withSnapshotWarnings(BackupState part) {
        List<String> warnings = new ArrayList<>(part.warnings());
        snapshotsOf(part)
                .forEach(
                        (name, snapshot) -> warnings.add(
                                "VM " + snapshot.spec().name() + " is restored only as snapshot " + name + " of "
                                        + snapshot.made()
                                        + ", without any host directory. A deploy creates the VM with fresh disks and its restored volumes"));
        return new BackupState(part.entries(), part.volumes(), part.vms(), part.stopped(), part.keyId(), warnings);
    }

    private static List<String> namesOf(Kind<?> kind, BackupState all) {
        return all.keys(kind).stream()
                .map(key -> key.substring(kind.key("").length()))
                .toList();
    }

    private static Map<String, VmEntry> membersOf(String deployment, Map<String, VmEntry> vms) {
        Map<String, VmEntry> members = new TreeMap<>(vms);
        members.values().removeIf(vm -> !vm.deployment().equals(deployment));
        return members;
    }

    private static ClusterException missing(String kind, String name, Collection<String> present) {
        String examples = String.join(", ", present.stream().sorted().limit(10).toList());
        return new ClusterException(
                ErrorCode.NOT_FOUND,
                "the backup has no " + kind + " named " + Names.printable(name)
                        + (present.isEmpty() ? "" : ", but it has " + examples)
                        + ". Check the name, or choose another backup with --backup");
    }
}

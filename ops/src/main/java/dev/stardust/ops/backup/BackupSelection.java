package dev.stardust.ops.backup;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.resource.Buckets.RestoreSelection;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.SecretReferences;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.VolumeMount;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Reduces a backup to one volume, or to one deployment with its volumes and secrets. Has no side effects. */
final class BackupSelection {
    private BackupSelection() {}

    static BackupState of(BackupState all, RestoreSelection only) {
        if ((only.volume() == null) == (only.deployment() == null)) {
            throw new ClusterException(ErrorCode.USAGE, "select either a volume or a deployment");
        }
        if (only.volume() != null) {
            return volume(all, only.volume(), Objects.requireNonNullElse(only.name(), only.volume()));
        }
        BackupState deployment = deployment(all, only.deployment());
        return only.name() == null || only.name().equals(only.deployment())
                ? deployment
                : RenamedDeployment.of(deployment, only.deployment(), only.name());
    }

    private static BackupState volume(BackupState all, String volume, String name) {
        if (!all.volumes().containsKey(volume)) {
            throw missing("volume", volume, all.volumes().keySet());
        }
        if (!VolumeMount.wrongName(name).isEmpty()) {
            throw new ClusterException(ErrorCode.USAGE, VolumeMount.wrongName(name));
        }
        return new BackupState(
                Map.of(), Map.of(name, asNew(all.volumes().get(volume))), Map.of(), Map.of(), all.keyId(), List.of());
    }

    /** With its old id, a volume could be mistaken for files that the original has left on a host. */
    private static BackupState.Volume asNew(BackupState.Volume saved) {
        return new BackupState.Volume(saved.entry().withNewId(), saved.content());
    }

    private static BackupState deployment(BackupState all, String name) {
        if (!all.entries().containsKey(Kind.DEPLOYMENTS.key(name))) {
            throw missing("deployment", name, namesOf(Kind.DEPLOYMENTS, all));
        }
        Set<String> keys = new HashSet<>(Set.of(
                Kind.DEPLOYMENTS.key(name),
                Kind.SCHEDULES.key(name),
                Kind.SNAPSHOT_SCHEDULES.key(name),
                Kind.CLONES.key(name)));
        all.keys(Kind.REVISIONS).stream()
                .filter(key -> key.startsWith(Kind.REVISIONS.key(name + "@")))
                .forEach(keys::add);
        Map<String, BackupState.Volume> volumes = new TreeMap<>();
        membersOf(name, all.allVms()).forEach((vm, entry) -> {
            keys.add(Kind.MEMORIES.key(vm));
            Stream.of(entry.spec(), entry.first())
                    .flatMap(spec -> SecretReferences.usesOf(spec).stream())
                    .forEach(use ->
                            keys.addAll(List.of(Kind.SECRETS.key(use.secret()), Kind.SECRET_VERSIONS.key(use.key()))));
            entry.spec().extras().volumes().stream()
                    .map(VolumeMount::name)
                    .filter(all.volumes()::containsKey)
                    .forEach(volume -> volumes.put(volume, asNew(all.volumes().get(volume))));
        });
        // The current version of a secret may be newer than those that the VMs use.
        for (String secret : namesOf(Kind.SECRETS, all)) {
            if (keys.contains(Kind.SECRETS.key(secret))) {
                keys.add(Kind.SECRET_VERSIONS.key(secret + "@" + all.entries().get(Kind.SECRETS.key(secret))));
            }
        }
        Map<String, String> entries = new TreeMap<>(all.entries());
        entries.keySet().retainAll(keys);
        return new BackupState(
                entries,
                volumes,
                membersOf(name, all.vms()),
                membersOf(name, all.stopped()),
                all.keyId(),
                all.warnings());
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

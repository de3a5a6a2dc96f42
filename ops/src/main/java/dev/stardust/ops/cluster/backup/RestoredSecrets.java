package dev.stardust.ops.cluster.backup;

import dev.stardust.vm.spec.SecretUse;
import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SecretReferences;
import dev.stardust.vm.state.SecretVersion;
import dev.stardust.vm.state.SnapshotEntry;
import java.util.Optional;

/**
 * Chooses the versions of secrets for restored VMs, snapshots and bases. If the backup cannot supply a version, the
 * restored object gets the current value of that secret.
 *
 * @param hasKey whether this cluster has the key that has encrypted the backup's secrets
 */
record RestoredSecrets(BackupState backup, boolean hasKey, ClusterState clusterState) {
    /** Returns the name of the VM's first secret that has no value at all. */
    Optional<String> firstMissing(ResolvedSpec vm) {
        return SecretReferences.usesOf(vm).stream()
                .filter(use -> find(use).isEmpty())
                .map(SecretUse::secret)
                .findFirst();
    }

    String versionOf(SecretUse use) {
        return find(use).orElse(use.version());
    }

    private Optional<String> find(SecretUse use) {
        return exists(use.key())
                ? Optional.of(use.version())
                : clusterState
                        .find(Kind.SECRETS, use.secret())
                        .or(() -> Optional.ofNullable(backup.entries().get(Kind.SECRETS.key(use.secret()))))
                        .filter(current -> exists(use.secret() + "@" + current));
    }

    private boolean exists(String version) {
        return clusterState.find(Kind.SECRET_VERSIONS, version).isPresent()
                || (hasKey && backup.entries().containsKey(Kind.SECRET_VERSIONS.key(version)));
    }

    /** Returns the value that an entry of the backup gets in this cluster. */
    String valueOf(String key) {
        String value = backup.entries().get(key);
        if (key.startsWith(Kind.SECRET_VERSIONS.key(""))) {
            // Otherwise an old version could expire before the VM that uses it is restored.
            return Kind.SECRET_VERSIONS.write(
                    Json.read(value, SecretVersion.class).usedAt(System.currentTimeMillis()));
        }
        if (key.startsWith(Kind.SNAPSHOTS.key(""))) {
            SnapshotEntry snapshot = Json.read(value, SnapshotEntry.class);
            ResolvedSpec vm = SecretReferences.withVersions(snapshot.spec(), this::versionOf);
            return vm.equals(snapshot.spec())
                    ? value
                    : Kind.SNAPSHOTS.write(snapshot.toBuilder().spec(vm).build());
        }
        if (key.startsWith(Kind.BASES.key(""))) {
            BaseEntry base = Json.read(value, BaseEntry.class);
            if (base.workload() != null && !base.workload().secretUses().isEmpty()) {
                return Kind.BASES.write(new BaseEntry(
                        base.memory(),
                        base.state(),
                        base.memoryMib(),
                        base.cpus(),
                        base.disks(),
                        base.hypervisor(),
                        base.linux(),
                        base.workload().withVersions(this::versionOf),
                        base.boot(),
                        base.extras()));
            }
        }
        return value;
    }
}

package dev.stardust.ops.workload.effects;

import dev.stardust.ops.resource.Effects;
import dev.stardust.ops.resource.Effects.Action;
import dev.stardust.ops.workload.image.ImageUse;
import dev.stardust.scheduler.rollout.VolumeRemoval;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentSnapshot;
import dev.stardust.vm.state.ImageEntry;
import dev.stardust.vm.state.IssuerEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/** The dry runs of the requests that remove stored objects. Each method fails for most reasons for which its request does. */
public record RemovalEffects(Supplier<StateCache> stateCache) {
    private CompletionStage<Effects> current(Function<ClusterState, Effects> effects) {
        return stateCache.get().current().thenApply(effects);
    }

    public CompletionStage<Effects> ofSnapshot(String name, boolean force) {
        return current(state -> {
            SnapshotCoordinator.requireRemovable(state, name, force);
            return new Effects.Builder()
                    .add(Action.DELETES, "snapshot {}", name)
                    .build();
        });
    }

    public CompletionStage<Effects> ofDeploymentSnapshot(String name, boolean force) {
        return current(state -> {
            SnapshotCoordinator.requireWholeRemovable(state, name, force);
            DeploymentSnapshot snapshot = DeploymentSnapshot.require(state, name);
            return new Effects.Builder()
                    .add(Action.DELETES, "snapshot {}", name)
                    .addAll(
                            Action.DELETES,
                            "its saved state of VM(s) {}",
                            snapshot.vms().stream()
                                    .map(DeploymentSnapshot.Member::vm)
                                    .toList())
                    .addAll(
                            Action.DELETES,
                            "its saved content of volume(s) {}",
                            snapshot.volumes().keySet())
                    .build();
        });
    }

    /** The name may also be that of a volume's snapshot. */
    public CompletionStage<Effects> ofVolume(String name) {
        return current(state -> {
            Effects.Builder effects = new Effects.Builder();
            if (name.contains("@")) {
                state.require(Kind.VOLUME_SNAPSHOTS, "snapshot", name);
                return effects.add(Action.DELETES, "snapshot {}", name).build();
            }
            VolumeRemoval.requireUnused(state, name);
            return effects.add(Action.DELETES, "volume {} with all its data, on every host", name)
                    .addAll(Action.KEEPS, "snapshot(s) {}", state.namesUnder(Kind.VOLUME_SNAPSHOTS, name + "@"))
                    .build();
        });
    }

    public CompletionStage<Effects> ofImage(String name) {
        return current(state -> {
            ImageEntry image = state.require(Kind.IMAGES, "image", name);
            Effects.Builder effects = new Effects.Builder().add(Action.DELETES, "image {}", name);
            state.all(Kind.IMAGES).forEach((other, entry) -> {
                if (!other.equals(name) && entry.manifest().equals(image.manifest())) {
                    effects.add(Action.KEEPS, "the same content under the name(s) {}", other);
                }
            });
            if (!ImageUse.of(state).isFree(image)) {
                effects.add(Action.KEEPS, "the disks of the VMs and snapshots that were created from {}", name);
            }
            return effects.build();
        });
    }

    public CompletionStage<Effects> ofNetwork(String name) {
        return current(state -> {
            NetworkClaims.removeNetwork(state, name, name);
            return new Effects.Builder()
                    .add(Action.DELETES, "network {}, which has no members", name)
                    .build();
        });
    }

    public CompletionStage<Effects> ofToken(String name) {
        return current(state -> {
            state.require(Kind.TOKENS, "token", name);
            return new Effects.Builder()
                    .add(Action.DELETES, "token {}, with its sessions and streams", name)
                    .build();
        });
    }

    /** Everything that the lost cluster key has encrypted stays unreadable. */
    public CompletionStage<Effects> ofClusterKey() {
        return current(state -> {
            Effects.Builder effects = new Effects.Builder()
                    .addAll(
                            Action.DELETES,
                            "the value(s) of secret(s) {}",
                            state.all(Kind.SECRET_VERSIONS).keySet().stream()
                                    .map(version -> version.substring(0, version.lastIndexOf('@')))
                                    .toList());
            effects.addAll(
                    Action.DELETES,
                    "the ingress's certificate(s) {}",
                    state.all(Kind.CERTIFICATES).keySet());
            state.find(Kind.ISSUERS, IssuerEntry.INTERNAL)
                    .ifPresent(ca ->
                            effects.add(Action.DELETES, "the private CA and the ACME account of the {}", "ingress"));
            state.vms().forEach((name, vm) -> {
                if (vm.spec().extras().persistentMemory() != null) {
                    effects.add(Action.DELETES, "the saved persistent memory of {}", name);
                }
            });
            state.all(Kind.SNAPSHOTS).forEach((name, snapshot) -> {
                if (snapshot.spec().extras().persistentMemory() != null
                        || (snapshot.ran() && SaveRestrictions.hasSecretsInRam(snapshot.spec()))) {
                    effects.add(Action.DELETES, "the encrypted memory in snapshot(s) {}", name);
                }
            });
            return effects.build();
        });
    }
}

package dev.stardust.vm.state;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.spec.driver.Capability;
import java.util.Optional;
import java.util.stream.Collectors;

/** The parts of a spec that prevent a VM from being saved or moved. */
public final class SaveRestrictions {
    private SaveRestrictions() {}

    /** Refuses a VM whose state cannot be saved. */
    static void requireSavable(ResolvedSpec vm) {
        refuse(whyUnsavable(vm));
    }

    static Optional<String> whyUnsavable(ResolvedSpec vm) {
        return biosObstacle(vm).or(() -> containerObstacle(vm)).or(() -> directoryObstacle(vm));
    }

    static void refuse(Optional<String> obstacle) {
        if (obstacle.isPresent()) {
            throw new ClusterException(ErrorCode.REFUSED, obstacle.get());
        }
    }

    /** Whether the VM's memory can be saved together with the other users of its shared volumes. */
    public static boolean canSaveMemory(ResolvedSpec vm) {
        return whyUnsavable(vm).isEmpty();
    }

    /** Whether a snapshot of the VM holds only its disks, whatever the request includes. */
    public static boolean savesOnlyDisks(ResolvedSpec vm) {
        return !vm.hypervisor().driver().has(Capability.SAVE_MEMORY)
                || !vm.extras().folders().isEmpty()
                || vm.extras().usesNfs();
    }

    /** Refuses a VM that {@link #savesOnlyDisks}. */
    public static void requireSavableMemory(ResolvedSpec vm) {
        refuse(containerObstacle(vm).or(() -> directoryObstacle(vm)).or(() -> sharingObstacle(vm)));
    }

    /** Saved memory would hold sessions, locks and unwritten data that the other side has forgotten. */
    private static Optional<String> sharingObstacle(ResolvedSpec vm) {
        return Optional.of(vm)
                .filter(each -> each.extras().usesNfs())
                .map(each -> "VM " + vm.name()
                        + " mounts or serves a shared volume, so its memory cannot be saved. 'stardust snapshot create "
                        + vm.name() + "' saves its disks");
    }

    /** A bundle must not name a file server of the cluster that runs it. */
    public static void requireUnshared(ResolvedSpec vm) {
        refuse(
                Optional.of(vm)
                        .filter(each -> each.extras().usesNfs())
                        .map(
                                each -> "VM " + vm.name()
                                        + " mounts or serves a shared volume, which a bundle cannot include. Use 'stardust commit' for its root disk, and 'stardust volume export' for the volume"));
    }

    private static Optional<String> containerObstacle(ResolvedSpec vm) {
        return vm.hypervisor().driver().has(Capability.SAVE_MEMORY)
                ? Optional.empty()
                : Optional.of(vm.name()
                        + " is a container, so it cannot be migrated live, and its memory cannot be saved. 'stardust snapshot create "
                        + vm.name() + "' saves its disks, and 'stardust migrate' restarts it on another host");
    }

    /** Refuses a VM whose device state cannot be saved, and that no bundle can describe. */
    public static void requireSavableDisks(ResolvedSpec vm) {
        refuse(biosObstacle(vm));
    }

    private static Optional<String> biosObstacle(ResolvedSpec vm) {
        return vm.boot().protocol() != BootSpec.Protocol.BIOS
                ? Optional.empty()
                : Optional.of("cannot save or live-migrate VM " + vm.name()
                        + ": it was booted through a BIOS. Boot its CD without 'boot: bios' (--iso-boot=fast) instead");
    }

    /** Whether a VM's RAM may hold secrets. Programs copy persistent memory, which is stored only encrypted, to ordinary RAM. */
    public static boolean hasSecretsInRam(ResolvedSpec vm) {
        return vm.extras().persistentMemory() != null
                || (vm.workload() != null && vm.workload().hasSecrets());
    }

    /** Refuses a VM that mounts a host directory. */
    public static void requireNoDirectories(ResolvedSpec vm) {
        refuse(directoryObstacle(vm));
    }

    private static Optional<String> directoryObstacle(ResolvedSpec vm) {
        return vm.extras().folders().stream()
                .findFirst()
                .map(mount -> "VM " + vm.name() + " mounts a host directory (" + mount.folder()
                        + "), so it cannot be moved or cloned, and its memory cannot be saved. 'stardust snapshot"
                        + " create " + vm.name() + "' and 'stardust pack " + vm.name() + "' save its disks");
    }

    /** Refuses a VM that cannot become a base. */
    static void requireMovable(ResolvedSpec vm) {
        requireSavable(vm);
        refuse(sharingObstacle(vm));
        if (vm.extras().persistentMemory() != null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm.name()
                            + " has persistent memory, which a base cannot include: use 'stardust snapshot create' instead");
        }
        if (!vm.extras().volumes().isEmpty()) {
            String names = vm.extras().volumes().stream().map(VolumeMount::name).collect(Collectors.joining(", "));
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm.name() + " has volumes (" + names
                            + "), which a base cannot include: use 'stardust snapshot create' instead");
        }
    }

    /** Returns why a VM can never sleep, or empty. */
    public static Optional<String> whySleepless(ResolvedSpec vm) {
        if (vm.hypervisor() != Hypervisor.AUTO && !vm.hypervisor().has(Capability.SLEEP)) {
            return Optional.of("it is a container, so its memory cannot be saved. Run it as a VM instead");
        }
        if (vm.boot().protocol() == BootSpec.Protocol.BIOS) {
            return Optional.of(
                    "it boots through a BIOS, so its memory cannot be saved. Boot its CD with --iso-boot=fast");
        }
        if (vm.extras().usesNfs()) {
            return Optional.of("it mounts or serves a shared volume, whose locks expire during a sleep");
        }
        return vm.extras().folders().stream()
                .findFirst()
                .map(mount -> "it mounts a host directory (" + mount.folder()
                        + "), so its memory cannot be saved. Use a volume instead");
    }
}

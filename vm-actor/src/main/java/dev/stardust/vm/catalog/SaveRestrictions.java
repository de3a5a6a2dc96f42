package dev.stardust.vm.catalog;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.boot.BootSpec;
import dev.stardust.vm.spec.VolumeMount;
import java.util.stream.Collectors;

/** The parts of a spec that prevent a VM from being saved or moved. */
final class SaveRestrictions {
    private SaveRestrictions() {}

    /** Refuses a VM whose state cannot be saved. */
    static void requireSavable(ResolvedSpec vm) {
        if (vm.boot().protocol() == BootSpec.Protocol.BIOS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm.name()
                            + " was started by a BIOS, and the state of such a VM can be neither saved nor moved: start"
                            + " its CD without 'boot: bios' (--iso-boot=fast) if it is to move");
        }
        requireNoFolders(vm);
    }

    /** Refuses a VM that has a folder of its host. */
    static void requireNoFolders(ResolvedSpec vm) {
        if (!vm.extras().folders().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm.name() + " has a folder of its host ("
                            + vm.extras().folders().get(0).folder()
                            + "), which no other host has: it can be neither moved nor kept as a base or snapshot, and is packed only once it is stopped");
        }
    }

    /** Refuses a VM that cannot become a base. */
    static void requireMovable(ResolvedSpec vm) {
        requireSavable(vm);
        if (!vm.extras().volumes().isEmpty()) {
            String names = vm.extras().volumes().stream().map(VolumeMount::name).collect(Collectors.joining(", "));
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "VM " + vm.name() + " has volumes (" + names
                            + "), which a base cannot have: keep it by 'snapshot create'");
        }
    }
}

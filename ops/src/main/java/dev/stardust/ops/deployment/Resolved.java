package dev.stardust.ops.deployment;

import dev.stardust.scheduler.actor.DeployOptions;
import dev.stardust.scheduler.actor.LiveChanges;
import dev.stardust.scheduler.deploy.DiskResize;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.Set;

/** VMs whose names were resolved against {@code picture}. */
record Resolved(
        Picture picture,
        List<VmEntry> vms,
        List<DiskResize> resizes,
        LiveChanges verdicts,
        DeployOptions.Purpose purpose) {
    Resolved(Picture picture, List<VmEntry> vms, List<DiskResize> resizes, LiveChanges verdicts) {
        this(picture, vms, resizes, verdicts, null);
    }

    /** Returns some of the VMs, for a deploy that leaves the others alone. */
    Resolved only(Set<String> names) {
        return new Resolved(
                picture,
                vms.stream().filter(vm -> names.contains(vm.spec().name())).toList(),
                withoutShrinking().resizes,
                verdicts,
                DeployOptions.Purpose.PARTIAL);
    }

    Resolved in(Picture other) {
        return new Resolved(other, vms, resizes, verdicts, purpose);
    }

    Resolved forRollback() {
        return new Resolved(picture, vms, withoutShrinking().resizes, verdicts, DeployOptions.Purpose.ROLLBACK);
    }

    /** Returns the same VMs for a deploy that changes only some entries. */
    Resolved forSomeEntries() {
        return new Resolved(picture, vms, resizes, verdicts, DeployOptions.Purpose.ONLY);
    }

    boolean partial() {
        return purpose == DeployOptions.Purpose.PARTIAL;
    }

    Resolved(Picture picture, List<VmEntry> vms) {
        this(picture, vms, List.of(), LiveChanges.NONE);
    }

    /** Returns the same VMs for a stored revision, which leaves a disk that has grown as large as it is. */
    Resolved withoutShrinking() {
        return new Resolved(
                picture,
                vms,
                resizes.stream().filter(resize -> resize.to() != null).toList(),
                verdicts);
    }
}

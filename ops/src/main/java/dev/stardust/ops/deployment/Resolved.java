package dev.stardust.ops.deployment;

import dev.stardust.scheduler.actor.DiskResize;
import dev.stardust.scheduler.actor.LiveChanges;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;
import java.util.List;
import java.util.Set;

/** VMs whose names were resolved against {@code picture}. */
record Resolved(Picture picture, List<VmEntry> vms, List<DiskResize> resizes, LiveChanges verdicts, boolean partial) {
    Resolved(Picture picture, List<VmEntry> vms, List<DiskResize> resizes, LiveChanges verdicts) {
        this(picture, vms, resizes, verdicts, false);
    }

    /** Returns some of the VMs, for a deploy that leaves the others alone. */
    Resolved only(Set<String> names) {
        return new Resolved(
                picture,
                vms.stream().filter(vm -> names.contains(vm.spec().name())).toList(),
                withoutShrinking().resizes,
                verdicts,
                true);
    }

    Resolved(Picture picture, List<VmEntry> vms) {
        this(picture, vms, List.of(), LiveChanges.NONE);
    }

    /** Returns the same VMs for a rollback, which leaves a disk that has grown as large as it is. */
    Resolved withoutShrinking() {
        return new Resolved(
                picture,
                vms,
                resizes.stream().filter(resize -> resize.to() != null).toList(),
                verdicts);
    }
}

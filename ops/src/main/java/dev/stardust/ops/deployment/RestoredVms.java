package dev.stardust.ops.deployment;

import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.actor.Remove;
import dev.stardust.scheduler.snapshot.SnapshotDesk;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SnapshotEntry;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.StoredSave;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Lets {@code run --name NAME --from NAME-backup} replace the stopped VM that a restore created together with that
 * snapshot. A VM that has any data which the snapshot lacks is never replaced.
 */
final class RestoredVms {
    private RestoredVms() {}

    /** Removes the VMs that these new VMs replace. The scheduler refuses any other name that is taken. */
    static CompletionStage<?> removeReplaced(
            HostDesk hostDesk, Leader leader, SnapshotDesk snapshots, Picture picture, List<VmEntry> wanted) {
        CompletionStage<?> done = CompletableFuture.completedStage(null);
        for (VmEntry vm : wanted) {
            SnapshotEntry snapshot =
                    vm.at() == null ? null : picture.all(Kind.SNAPSHOTS).get(vm.at());
            if (snapshot != null
                    && snapshot.has(SnapshotEntry.BACKUP)
                    && snapshot.spec().name().equals(vm.spec().name())
                    && snapshot.hasOwner(picture)) {
                done = done.thenCompose(
                        before -> removeIfUnchanged(hostDesk, leader, snapshots, picture, snapshot.spec()));
            }
        }
        return done;
    }

    private static CompletionStage<?> removeIfUnchanged(
            HostDesk hostDesk, Leader leader, SnapshotDesk snapshots, Picture picture, ResolvedSpec saved) {
        String vm = saved.name();
        return hostDesk.look(picture.requireAlive(vm), vm)
                .thenCompose(
                        view -> view.filter(seen -> seen.in(VmState.STOPPED)).isEmpty()
                                ? CompletableFuture.completedStage(false)
                                : snapshots
                                        .keep(picture, vm, Keeping.ownDisks())
                                        .thenApply(now -> hasNoOtherData(now.spec(), saved)))
                .thenCompose(unchanged -> unchanged
                        ? leader.decide("removing " + vm, replyTo -> new Remove(vm, false, replyTo))
                        : CompletableFuture.completedStage(null));
    }

    private static boolean hasNoOtherData(ResolvedSpec vm, ResolvedSpec saved) {
        return manifests(vm).equals(manifests(saved))
                && (regions(vm) == null || regions(vm).equals(regions(saved)));
    }

    private static List<String> manifests(ResolvedSpec vm) {
        return vm.disks().stream().map(ResolvedSpec.Disk::manifest).toList();
    }

    private static String regions(ResolvedSpec vm) {
        return Objects.requireNonNullElse(vm.extras().regions(), StoredSave.EMPTY)
                .manifest();
    }
}

package dev.stardust.ops.bundle;

import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.scheduler.actor.Leader;
import dev.stardust.scheduler.actor.Remove;
import dev.stardust.scheduler.actor.VolumeRemoval;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.bundle.BundleSupply;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Supervises a VM that starts while its bundle is still being read (lazy loading). The job finishes when both the start
 * and the read are done. If the bundle turns out to be corrupt, the VM is removed.
 */
record LazyBundleRun(
        Catalog catalog, HostDesk hostDesk, Leader leader, Picture before, String vm, ResolvedSpec packed, Job job) {
    /** Blocks until the bundle has been read. Throws if the start has failed by then. */
    void readWhileStarting(BundleSupply supply, CompletableFuture<Plan> start) throws IOException {
        var unused = start.thenAccept(job::partial);
        try {
            supply.finish(
                    job::progress,
                    () -> start.isCompletedExceptionally()
                            && !catalog.now().vms().containsKey(vm));
        } catch (CancellationException e) {
            start.join();
        } catch (IOException | RuntimeException e) {
            // A failed start leaves no VM, so a VM of this name would belong to someone else.
            String fate = start.handle((plan, failure) -> failure == null)
                    .thenCompose(runs -> runs ? removeVm() : CompletableFuture.completedStage(""))
                    .exceptionally(
                            failure -> "; VM " + vm + " is incomplete: remove it with 'stardust rm --force " + vm + "'")
                    .join();
            throw new IOException(e.getMessage() + fate, e);
        }
    }

    private CompletionStage<String> removeVm() {
        return catalog.current().thenCompose(picture -> {
            VmEntry entry = picture.vms().get(vm);
            // Another VM may have taken the name by now.
            if (entry == null
                    || !entry.spec().disks().equals(packed.disks())
                    || !Objects.equals(entry.spec().memory(), packed.memory())) {
                return CompletableFuture.completedStage("");
            }
            CompletionStage<?> gone = leader.decide("removing " + vm, replyTo -> new Remove(vm, true, replyTo));
            for (VolumeMount volume : entry.spec().extras().volumes()) {
                if (!before.volumes().containsKey(volume.name())) {
                    gone = gone.thenCompose(done -> VolumeRemoval.remove(catalog, hostDesk, volume.name()));
                }
            }
            return gone.thenApply(done -> "; VM " + vm + ", which had started, was removed");
        });
    }
}

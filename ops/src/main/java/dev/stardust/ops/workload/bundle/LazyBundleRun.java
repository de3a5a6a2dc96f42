package dev.stardust.ops.workload.bundle;

import dev.stardust.ops.api.Job;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.rollout.Remove;
import dev.stardust.scheduler.rollout.VolumeRemoval;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.snapshot.bundle.BundleSupply;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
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
        StateCache stateCache,
        HostClient hostClient,
        SchedulerClient leader,
        ClusterState before,
        String vm,
        ResolvedSpec packed,
        Job job) {
    /** Blocks until the bundle has been read. Throws if the start has failed by then. */
    void readWhileStarting(BundleSupply supply, CompletableFuture<Plan> start) throws IOException {
        var unused = start.thenAccept(job::partial);
        try {
            supply.finish(
                    job::progress,
                    () -> start.isCompletedExceptionally()
                            && !stateCache.now().vms().containsKey(vm));
        } catch (CancellationException e) {
            start.join();
        } catch (IOException | RuntimeException e) {
            // A failed start leaves no VM, so a VM of this name would belong to someone else.
            String status = start.handle((plan, failure) -> failure == null)
                    .thenCompose(runs -> runs ? removeVm() : CompletableFuture.completedStage(""))
                    .exceptionally(
                            failure -> "; VM " + vm + " is incomplete: remove it with 'stardust rm --force " + vm + "'")
                    .join();
            throw new IOException(e.getMessage() + status, e);
        }
    }

    private CompletionStage<String> removeVm() {
        return stateCache.current().thenCompose(state -> {
            VmEntry entry = state.vms().get(vm);
            // Another VM may have taken the name by now.
            if (entry == null
                    || !entry.spec().disks().equals(packed.disks())
                    || !Objects.equals(entry.spec().memory(), packed.memory())) {
                return CompletableFuture.completedStage("");
            }
            CompletionStage<?> gone = leader.decide("removing " + vm, replyTo -> new Remove(vm, true, replyTo));
            for (VolumeMount volume : entry.spec().extras().volumes()) {
                if (!before.volumes().containsKey(volume.name())) {
                    gone = gone.thenCompose(done -> VolumeRemoval.remove(stateCache, hostClient, volume.name()));
                }
            }
            return gone.thenApply(done -> "; VM " + vm + ", which had started, was removed");
        });
    }
}

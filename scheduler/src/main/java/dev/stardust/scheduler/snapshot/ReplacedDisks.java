package dev.stardust.scheduler.snapshot;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Keeps the disks that a deploy is about to replace as a snapshot. The VM stops first, so the snapshot has all its writes. */
public record ReplacedDisks(StateCache stateCache, HostClient hosts) {
    private static final Duration ACT_TIMEOUT = Duration.ofMinutes(2);

    private static final StopCause SAVING =
            new StopCause(StopCause.Kind.UNWANTED, "a deploy saves its disks before it replaces them");

    /** Succeeds once the VM's host may get the pending change. If the disks cannot be saved, a VM that ran is started on them again. */
    public CompletionStage<VmReply> save(ClusterState state, String vm) {
        VmEntry entry = state.vms().get(vm);
        if (!entry.awaitsDiskSnapshot()) {
            return CompletableFuture.completedStage(VmReply.done(vm));
        }
        return hosts.find(state.placed(vm).host(), vm)
                .thenCompose(view -> view.map(found -> stopAndSave(state, entry, found))
                        .orElse(CompletableFuture.completedStage(VmReply.done(vm))));
    }

    private CompletionStage<VmReply> stopAndSave(ClusterState state, VmEntry entry, VmView view) {
        String vm = view.name();
        return act(state, entry, HostActor.Verb.END)
                .thenCompose(stopped -> new SnapshotCoordinator(stateCache, hosts).keepReplaced(state, vm))
                .thenCompose(kept -> stateCache.change(
                        "recording that the disks of VM " + vm + " are saved", now -> saved(now, entry)))
                .exceptionallyCompose(failure -> (view.toRun()
                                ? act(state, entry, HostActor.Verb.START)
                                : CompletableFuture.<Void>completedStage(null))
                        .handle((started, notStarted) -> VmReply.failed(
                                vm,
                                ErrorCode.REFUSED,
                                "its disks were not replaced, because they cannot be saved as a snapshot: "
                                        + Causes.text(failure)
                                        + ". Fix that and deploy again, or discard the VM with 'stardust rm --force "
                                        + vm + "'")));
    }

    private CompletionStage<Void> act(ClusterState state, VmEntry entry, HostActor.Verb verb) {
        String vm = entry.spec().name();
        return hosts.tell(
                        state.placed(vm).host(),
                        vm,
                        ACT_TIMEOUT.plusSeconds(entry.spec().patienceS()),
                        told -> new HostActor.LifecycleRequest(vm, verb, null, SAVING, told))
                .thenAccept(VmReply::orThrow);
    }

    private static Change<VmReply> saved(ClusterState now, VmEntry entry) {
        String vm = entry.spec().name();
        return new Change<>(
                List.of(now.unchanged(Kind.VMS, vm)),
                entry.equals(now.vms().get(vm)) ? List.of(Kind.VMS.put(vm, entry.withSavedDisks())) : List.of(),
                VmReply.done(vm));
    }
}

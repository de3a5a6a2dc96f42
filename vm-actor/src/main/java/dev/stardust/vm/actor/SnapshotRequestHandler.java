package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SaveRestrictions;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/**
 * Checks that a VM of this host can be snapshotted now, and takes the snapshot. Runs on the thread of {@link
 * HostActor}.
 */
final class SnapshotRequestHandler {
    private final BaseSaver snapshots;
    private final VolumeLocks volumes;
    private final GuestAgents agents;

    SnapshotRequestHandler(BaseSaver snapshots, VolumeLocks volumes, GuestAgents agents) {
        this.snapshots = snapshots;
        this.volumes = volumes;
        this.agents = agents;
    }

    /** Handles a request. {@code vm} is null if the host does not have the VM, and {@code held} is its machine, if any. */
    void handle(HostActor.SaveBase m, HostActor.HostedVm vm, Optional<RemoteMachine> held) {
        boolean disksOnly = !m.how().needsGuest();
        Optional<RemoteMachine> machine = held.filter(any -> vm != null
                && (vm.view().in(VmState.RUNNING) || (disksOnly && vm.view().in(VmState.PAUSED))));
        // A sleeping VM has no machine, so its disks are saved like those of a stopped one.
        boolean stopped = vm != null
                && (vm.view().in(VmState.STOPPED, VmState.ENDED, VmState.FAILED)
                        || (disksOnly && vm.view().in(VmState.SLEEPING)));
        if (machine.isEmpty() && !(stopped && m.when().isEmpty())) {
            String is = vm == null ? "is not on this host" : "is " + vm.view().state();
            m.replyTo().tell(BaseSaver.Saved.failed("cannot take a snapshot of VM " + m.vm() + ": it " + is));
            return;
        }
        try {
            if (machine.isPresent() && m.how().savesState()) {
                ResolvedSpec spec = vm.record().spec();
                SaveRestrictions.requireSavableDisks(spec);
                SaveRestrictions.requireSavableMemory(spec);
            }
        } catch (ClusterException e) {
            m.replyTo().tell(BaseSaver.Saved.failed(e.getMessage()));
            return;
        }
        VmRecord record = machine.isEmpty() && m.how().withoutVolumes() != null
                ? vm.record().withSpec(vm.record().spec().withVolumes(List.of()))
                : vm.record();
        String used = volumes.conflict(
                m.vm(),
                record.spec().extras().volumes().stream()
                        .filter(volume -> !volume.readOnly())
                        .toList());
        if (!used.isEmpty()) {
            m.replyTo().tell(BaseSaver.Saved.failed(used));
            return;
        }
        CompletionStage<BaseSaver.Saved> saved = machine.isEmpty()
                ? snapshots.saveDisks(record, m.how())
                : snapshots.save(
                        vm.record(),
                        machine.get(),
                        SnapshotHooks.of(m, vm.record().spec(), agents),
                        m.how());
        saved.whenComplete((done, failure) ->
                m.replyTo().tell(failure == null ? done : BaseSaver.Saved.failed(Causes.text(failure))));
    }
}

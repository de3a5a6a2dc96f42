package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.move.MoveLock;
import dev.stardust.vm.host.move.MoveMark;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.storage.HostVolumes;
import dev.stardust.vm.storage.VmMirrors;
import dev.stardust.vm.storage.VolumeHolds;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Holds the VMs and volumes of an offline move on one of its two hosts, so that nothing else uses them. Each VM has a
 * migration in its {@link OperationQueue}, and the volumes are locked. Methods block, and only {@link #describe} is
 * thread-safe.
 */
public final class MoveHold {
    private static final long ACTOR_TIMEOUT_S = 120;

    private record Held(VmContext vm, Operation operation, VmRecord record) {}

    private final String self;
    private final LocalVmHost host;
    private final ActorRef<HostActor.Command> actor;
    private final OfflineMove move;
    private final CompletableFuture<String> cancelled;
    private final List<Held> held = new CopyOnWriteArrayList<>();

    /** Null until the volumes are locked. */
    private Runnable unlock;

    private boolean stored;

    /** @param cancelled gets an empty cause when a request for one of the VMs cancels the move */
    public MoveHold(
            String self,
            LocalVmHost host,
            ActorRef<HostActor.Command> actor,
            OfflineMove move,
            CompletableFuture<String> cancelled) {
        this.self = self;
        this.host = host;
        this.actor = actor;
        this.move = move;
        this.cancelled = cancelled;
    }

    private HostVolumes volumes() {
        return host.services().disks().volumes();
    }

    /**
     * Takes the VMs and volumes on the source, and returns the records of the VMs.
     *
     * @param restarts the VMs to shut down first. They start again wherever they are when the move has ended
     */
    public List<VmRecord> takeOutgoing(Set<String> restarts, String targetName) throws IOException {
        StopCause cause = StopCause.movingTo(targetName);
        // A guest may take its whole grace period, so only a cancellation ends this wait.
        CompletableFuture.anyOf(
                        cancelled,
                        CompletableFuture.allOf(restarts.stream()
                                .map(vm -> shutDown(vm, cause).thenAccept(VmReply::orThrow))
                                .toArray(CompletableFuture[]::new)))
                .join();
        if (cancelled.isDone()) {
            throw new CancellationException();
        }
        for (String vm : move.vms().keySet()) {
            hold(vm, OperationKind.MIGRATE_OUT);
        }
        lock(List.of());
        if (move.copies()) {
            return List.of(); // The copy must have exactly the content that the readers see.
        }
        for (String volume : move.volumes()) {
            volumes().setAsideLeftover(volume);
            if (host.services().mirrors().filter(all -> all.knows(volume)).isEmpty()) {
                host.services().replicas().ifPresent(replicas -> replicas.restoreIfStale(volume));
            }
            MoveMark.MOVING.set(volumes().directory(volume));
        }
        // The source has assigned the MAC addresses, which the guests must keep.
        return held.stream()
                .map(Held::record)
                .map(vm -> vm.withSpec(host.networked(vm.spec())))
                .toList();
    }

    private CompletableFuture<VmReply> shutDown(String name, StopCause cause) {
        CompletableFuture<VmReply> stopped = new CompletableFuture<>();
        actor.tell(new SubmitOperation(
                name, stopped::complete, vm -> new LifecycleOperations(vm).stopForMove(cause, stopped::complete)));
        return stopped;
    }

    /** Adds the source's VMs to the target, and deletes whatever earlier copies have left there. */
    public void takeIncoming(List<VmRecord> records) throws IOException {
        lock(records.stream().map(VmRecord::movedHere).toList());
        for (VmRecord vm : records) {
            hold(vm.name(), OperationKind.MIGRATE_IN);
            await(host.clearNamesake(vm.name()));
        }
        for (String volume : move.volumes()) {
            volumes().setAsideLeftover(volume);
            volumes().delete(volume);
        }
    }

    /** Waits until the target has these mirrors in sync. */
    public void awaitCopies(List<String> mirrors) throws IOException {
        for (String name : mirrors) {
            host.services().mirrors().orElseThrow().awaitCopy(name, false, cancelled::isDone);
        }
    }

    /** Makes the records of the incoming VMs durable, once their data is. A restarted node then keeps VMs that are placed here. */
    public void store() throws IOException {
        for (String volume : move.volumes()) {
            MoveMark.MOVING.set(volumes().directory(volume));
            MoveMark.INCOMPLETE.clear(volumes().directory(volume));
        }
        held.forEach(vm -> await(host.save(vm.record())));
        stored = true;
    }

    private void hold(String name, OperationKind kind) {
        CompletableFuture<VmReply> admitted = new CompletableFuture<>();
        actor.tell(new SubmitOperation(
                name,
                admitted::complete,
                vm -> vm.queue.submit(
                        Operation.lasting(kind, admitted::complete, operation -> admit(vm, operation, admitted)))));
        await(admitted).orThrow();
    }

    private void admit(VmContext vm, Operation operation, CompletableFuture<VmReply> admitted) {
        if (!vm.state().rests() || vm.queue.has(OperationKind.STORE::equals) || admitted.isDone()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm.name + " is "
                            + (vm.state().rests()
                                    ? OperationKind.STORE.activity()
                                    : vm.state().label()) + ": try again");
        }
        held.add(new Held(vm, operation, vm.transitions.record().in(vm.state())));
        operation.onCancel(() -> cancelled.complete(""));
        admitted.complete(VmReply.done(vm.name));
    }

    private void lock(List<VmRecord> arriving) {
        CompletableFuture<Runnable> locked = new CompletableFuture<>();
        actor.tell(new MoveLock(move.volumes(), move.copies() && self.equals(move.source()), arriving, locked));
        Runnable unlockVolumes = await(locked);
        VolumeHolds.Hold background = volumes().holds().hold(move.volumes());
        unlock = () -> {
            background.close();
            unlockVolumes.run();
        };
    }

    /** Shows the progress in the status of the VMs. */
    public void describe(String activity) {
        held.forEach(each -> each.vm().later(() -> each.operation().describe(activity)));
    }

    /** Deletes the VMs and volumes that do not belong here, and releases the others. The move must have no reservation left. */
    public void release(ClusterState outcome) throws IOException {
        boolean source = self.equals(move.source());
        boolean leftBehind =
                source && OfflineMove.hasFailedOver(outcome, self, move.vms().keySet());
        // A failover may have assigned the VMs to the target, which must not keep a partial copy.
        boolean usable = source || stored;
        try {
            for (String volume : unlock == null || (source && move.copies()) ? List.<String>of() : move.volumes()) {
                if (leftBehind || (usable && OfflineMove.isOn(outcome, volume, self))) {
                    MoveMark.clearIfOwned(outcome, volume, self, volumes().directory(volume));
                } else {
                    volumes().setAsideLeftover(volume);
                    volumes().delete(volume);
                }
            }
            if (!source && move.hasArrived(outcome) && !move.mirrors(outcome).isEmpty()) {
                VmMirrors.acquire(host.services().mirrors().orElseThrow(), move.mirrors(outcome));
            }
        } finally {
            abandon();
            held.stream()
                    .map(vm -> end(
                            vm,
                            leftBehind
                                    || (usable
                                            && outcome.isAt(
                                                    vm.record().name(),
                                                    self,
                                                    vm.record().epoch()))))
                    .toList()
                    .forEach(MoveHold::await);
        }
    }

    private static CompletableFuture<?> end(Held held, boolean stays) {
        CompletableFuture<VmReply> ended = new CompletableFuture<>();
        VmContext vm = held.vm();
        boolean arrives = held.operation().kind() == OperationKind.MIGRATE_IN;
        vm.later(() -> {
            if (!stays) {
                vm.transitions.apply(
                        arrives ? new VmEvent.IncomingAborted() : new VmEvent.OutgoingDone(), ended::complete);
            }
            vm.queue.finish(held.operation());
            if (stays) {
                if (arrives) {
                    vm.transitions.adopt(); // Its restart policy applies only now.
                }
                vm.publishActivity();
                ended.complete(VmReply.done(vm.name));
            }
        });
        return ended;
    }

    /** Unlocks the volumes and changes no file, because the host's actors have stopped. Their successors clean up. */
    public void abandon() {
        if (unlock != null) {
            unlock.run();
            unlock = null;
        }
    }

    private static <T> T await(CompletionStage<T> step) {
        return step.toCompletableFuture()
                .orTimeout(ACTOR_TIMEOUT_S, TimeUnit.SECONDS)
                .join();
    }
}

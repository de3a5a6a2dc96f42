package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.start.BlockingTasks;
import dev.stardust.vm.worker.WorkerException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Pauses, puts to sleep and resumes the VMs of a host, one operation at a time for each VM. Other requests for that VM
 * wait meanwhile, and wake it if they need its guest. Confined to the thread of {@link HostActor}, apart from the
 * {@link SleepSequence}s.
 */
final class SleepHandler {
    private static final Logger LOG = LoggerFactory.getLogger(SleepHandler.class);
    private static final Duration IDLE_CHECK_INTERVAL = Duration.ofSeconds(1);

    /** Idle VMs fall asleep only while fewer operations run, which leaves the disk to those that wake. */
    private static final int MAX_OPERATIONS = 2;

    private record CheckIdle() implements HostActor.Command {}

    private record ConnectionWaits(String vm) implements HostActor.Command {}

    private record Finished(VmReply result, Consumer<VmReply> reply) implements HostActor.Command {}

    /** An operation in progress, and the requests that wait for it. */
    private record Operation(boolean wakes, List<HostActor.Command> waiting) {}

    private interface Steps {
        void run(SleepSequence vm) throws IOException;
    }

    private final ActorContext<HostActor.Command> context;
    private final ActorRef<HostActor.Command> self;
    private final LocalVmHost host;
    private final GuestWork guests;
    private final BaseSaver snapshots;
    private final ReconfigureHandler changes;
    private final Map<String, HostActor.HostedVm> vms;
    private final IdleWatch idle;
    private final Map<String, Operation> operations = new HashMap<>();

    SleepHandler(
            ActorContext<HostActor.Command> context,
            LocalVmHost host,
            GuestWork guests,
            BaseSaver snapshots,
            ReconfigureHandler changes,
            Map<String, HostActor.HostedVm> vms,
            GuestTracker tracker) {
        this.context = context;
        this.host = host;
        this.guests = guests;
        this.snapshots = snapshots;
        this.changes = changes;
        this.vms = vms;
        self = context.getSelf();
        idle = new IdleWatch(host, guests, tracker, vms);
        host.hibernation().ports().network().relays().onDemand(vm -> self.tell(new ConnectionWaits(vm)));
        context.scheduleOnce(IDLE_CHECK_INTERVAL, self, new CheckIdle());
    }

    /** Returns whether the message was handled, postponed or refused. */
    boolean intercepts(HostActor.Command message) {
        if (message instanceof Finished m) {
            finish(m);
        } else if (message instanceof CheckIdle) {
            checkIdle();
        } else if (message instanceof ConnectionWaits m) {
            wakeForConnection(m.vm());
        } else if (message instanceof SleepRequest.IdleTimes m) {
            m.idleMs().accept(idle.all());
        } else if (message instanceof HostActor.MachineTold m) {
            // A guest can exit before the VM's actor has its new machine.
            Operation operation = operations.get(m.machine().vm());
            return operation != null && operation.wakes() && operation.waiting().add(m);
        } else {
            GuestDemand demand = GuestDemand.of(message, vms);
            return demand != null && intercepts(message, demand);
        }
        return true;
    }

    private boolean intercepts(HostActor.Command request, GuestDemand demand) {
        String vm = demand.vm();
        Operation operation = operations.get(vm);
        if (demand.need() == GuestDemand.Need.AGENT || demand.need() == GuestDemand.Need.RUNNING) {
            // Scheduled snapshots must not keep a VM awake.
            if (!(request instanceof HostActor.SaveBase)) {
                idle.used(vm);
            }
        }
        if (demand.need() == GuestDemand.Need.AGENT) {
            if (operation != null || wakesOnDemand(vm)) {
                self.tell(new HostActor.Act(
                        vm, HostActor.Verb.WAKE, context.getSystem().ignoreRef()));
            }
            return false;
        }
        if (operation != null) {
            return operation.waiting().add(request);
        }
        if (demand.need() == GuestDemand.Need.SETTLED) {
            return performs(request);
        }
        if (!isIn(vm, VmState.PAUSED, VmState.SLEEPING)) {
            return false;
        }
        resumeFor(request, demand);
        return true;
    }

    private void resumeFor(HostActor.Command request, GuestDemand demand) {
        Consumer<VmReply> then = result -> {
            if (result.ok()) {
                if (request instanceof HostActor.SaveBase) {
                    idle.wokeForSnapshot(demand.vm());
                }
                self.tell(request);
            } else {
                demand.refuse().accept(result.message());
            }
        };
        if (demand.need() == GuestDemand.Need.SHUTDOWN && isIn(demand.vm(), VmState.PAUSED)) {
            unpause(demand.vm(), then);
        } else if (wakesOnDemand(demand.vm())) {
            wake(demand.vm(), then);
        } else {
            demand.refuse().accept(VmStatusMessages.paused(demand.vm()));
        }
    }

    /** Starts the operation that a request names, if it names one. */
    private boolean performs(HostActor.Command request) {
        if (request instanceof SleepRequest.Sleep m) {
            if (!changes.defers(m.vm(), m)) {
                run(m.vm(), "put VM %s to sleep", false, vm -> vm.sleep(m.why(), false), m.reply());
            }
            return true;
        }
        if (request instanceof SleepRequest.Pause m) {
            if (!changes.defers(m.vm(), m)) {
                run(m.vm(), "pause VM %s", false, vm -> vm.pause(m.why()), m.reply());
            }
            return true;
        }
        if (!(request instanceof HostActor.Act m) || !vms.containsKey(m.vm())) {
            return false;
        }
        boolean wakes = m.verb() == HostActor.Verb.START && isIn(m.vm(), VmState.PAUSED, VmState.SLEEPING);
        switch (wakes ? HostActor.Verb.WAKE : m.verb()) {
            case PAUSE -> performs(new SleepRequest.Pause(m.vm(), m.cause().text(), m.replyTo()::tell));
            case SLEEP -> {
                if (!changes.defers(m.vm(), m)) {
                    run(
                            m.vm(),
                            "put VM %s to sleep",
                            false,
                            vm -> vm.sleep(m.cause().text(), true),
                            m.replyTo()::tell);
                }
            }
            case UNPAUSE -> unpause(m.vm(), m.replyTo()::tell);
            case WAKE -> wake(m.vm(), m.replyTo()::tell);
            default -> {
                return false;
            }
        }
        return true;
    }

    private void unpause(String vm, Consumer<VmReply> reply) {
        run(vm, "unpause VM %s", false, SleepSequence::unpause, reply);
    }

    private void wake(String vm, Consumer<VmReply> reply) {
        run(vm, "wake VM %s", true, SleepSequence::wake, reply);
    }

    private void wakeForConnection(String vm) {
        if (!operations.containsKey(vm)
                && isIn(vm, VmState.SLEEPING)
                && host.hibernation().ports().gate(vm).hasWaiting()) {
            wake(vm, SleepHandler::logFailure);
        }
    }

    private void checkIdle() {
        context.scheduleOnce(IDLE_CHECK_INTERVAL, self, new CheckIdle());
        idle.overdue().forEach((vm, timeoutS) -> {
            if (operations.size() < MAX_OPERATIONS
                    && !operations.containsKey(vm)
                    && !changes.isChanging(vm)
                    && !snapshots.isBusy(vm)) {
                run(
                        vm,
                        "put VM %s to sleep",
                        false,
                        steps -> steps.sleep("idle for " + timeoutS + " s", false),
                        SleepHandler::logFailure);
            }
        });
    }

    private static void logFailure(VmReply result) {
        if (result.code() == ErrorCode.CONFLICT) {
            LOG.debug("{}", result.message()); // The VM is busy, for example with a migration.
        } else if (!result.ok()) {
            LOG.warn("{}", result.message());
        }
    }

    private boolean wakesOnDemand(String vm) {
        return isIn(vm, VmState.PAUSED, VmState.SLEEPING) && !vms.get(vm).view().pausedByUser();
    }

    private boolean isIn(String vm, VmState... states) {
        return vms.containsKey(vm) && vms.get(vm).view().in(states);
    }

    /** An operation waits for its guest, so it gets a thread of its own. */
    private void run(String vm, String action, boolean wakes, Steps steps, Consumer<VmReply> reply) {
        if (!vms.containsKey(vm) || isIn(vm, VmState.GONE)) {
            reply.accept(VmReply.failed(vm, ErrorCode.NOT_FOUND, "VM " + vm + " is no longer on this host"));
            return;
        }
        operations.put(vm, new Operation(wakes, new ArrayList<>()));
        SleepSequence sequence = new SleepSequence(vm, vms.get(vm).actor(), host, guests, snapshots);
        new BlockingTasks(task -> Daemons.named("sleep-" + vm).newThread(task).start())
                .run(() -> steps.run(sequence))
                .handle((done, failure) -> failure == null ? VmReply.done(vm) : failed(vm, action, failure))
                .thenAccept(result -> self.tell(new Finished(result, reply)));
    }

    private static VmReply failed(String vm, String action, Throwable failure) {
        Throwable cause = Causes.of(failure);
        String why = cause instanceof WorkerException e && e.code() == WorkerException.Code.UNKNOWN_OP
                ? "an older Stardust version started it. Run 'stardust restart " + vm + "' first"
                : Causes.text(failure);
        return VmReply.failed(
                vm,
                cause instanceof ClusterException e ? e.code() : ErrorCode.REFUSED,
                "cannot " + action.formatted(vm) + ": " + why);
    }

    private void finish(Finished finished) {
        String vm = finished.result().vm();
        Operation operation = operations.remove(vm);
        idle.used(vm);
        finished.reply().accept(finished.result());
        operation.waiting().forEach(self::tell);
        self.tell(new ConnectionWaits(vm));
    }
}

package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.lifecycle.SleepOperations;
import dev.stardust.vm.host.lifecycle.VmCommand;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.LocalVmHost;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Puts the idle VMs of a host to sleep, and wakes those that get a connection. Confined to the thread of {@link LocalHostActor}. */
final class IdleSleep {
    private static final Logger LOG = LoggerFactory.getLogger(IdleSleep.class);
    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(1);
    /** Idle VMs fall asleep only while fewer VMs are pausing, falling asleep or waking, which leaves disk bandwidth to those that wake. */
    private static final int MAX_OPERATIONS = 2;

    sealed interface Event extends HostActor.Command {}

    private record ConnectionWaits(String vm) implements Event {}

    private record Check() implements Event {}

    private final ActorContext<HostActor.Command> context;
    private final LocalVmHost host;
    private final Map<String, HostedVm> vms;
    private final IdleWatch idle;

    IdleSleep(
            ActorContext<HostActor.Command> context,
            LocalVmHost host,
            GuestHandler guests,
            Map<String, HostedVm> vms,
            GuestTracker tracker) {
        this.context = context;
        this.host = host;
        this.vms = vms;
        idle = new IdleWatch(host, guests, tracker, vms);
        ActorRef<HostActor.Command> self = context.getSelf();
        host.services().hibernation().ports().network().relays().onDemand(vm -> self.tell(new ConnectionWaits(vm)));
        context.scheduleOnce(CHECK_INTERVAL, self, new Check());
    }

    IdleWatch watch() {
        return idle;
    }

    void handle(Event event) {
        if (event instanceof ConnectionWaits m) {
            wakeForConnection(m.vm());
        } else {
            check();
        }
    }

    /** Notes that a VM has finished pausing, falling asleep or resuming, or has failed to. */
    void settled(String vm) {
        idle.used(vm);
        wakeForConnection(vm);
    }

    private void wakeForConnection(String name) {
        HostedVm vm = vms.get(name);
        if (vm != null && !vm.suspendsOrResumes() && vm.view().in(VmState.SLEEPING) && hasWaiting(name)) {
            submit(vm, operations -> operations.wakeIf(() -> hasWaiting(name), IdleSleep::logFailure));
        }
    }

    private boolean hasWaiting(String vm) {
        return host.services().hibernation().ports().gate(vm).hasWaiting();
    }

    private void check() {
        context.scheduleOnce(CHECK_INTERVAL, context.getSelf(), new Check());
        long busy = vms.values().stream().filter(HostedVm::suspendsOrResumes).count();
        idle.overdue().entrySet().stream()
                .filter(due -> vms.get(due.getKey()).view().operation() == null)
                .limit(Math.max(0, MAX_OPERATIONS - busy))
                .forEach(due -> submit(
                        vms.get(due.getKey()),
                        operations ->
                                operations.sleepIfFree("idle for " + due.getValue() + " s", IdleSleep::logFailure)));
    }

    private static void submit(HostedVm vm, Consumer<SleepOperations> request) {
        vm.actor().tell(new VmCommand.Submit(context -> request.accept(new SleepOperations(context))));
    }

    private static void logFailure(VmReply result) {
        if (result.code() == ErrorCode.CONFLICT) {
            LOG.debug("{}", result.message()); // The VM is busy, for example with a migration.
        } else if (!result.ok()) {
            LOG.warn("{}", result.message());
        }
    }
}

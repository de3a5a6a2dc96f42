package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.guest.GuestAddresses;
import dev.stardust.vm.guest.GuestAgents;
import dev.stardust.vm.guest.GuestStatus;
import dev.stardust.vm.guest.SessionMigrations;
import dev.stardust.vm.guest.agent.WalRefusal;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.ParkSessions;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.lifecycle.ShutDownGuest;
import dev.stardust.vm.host.lifecycle.VmCommand;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.driver.Capability;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Tracks the guests of a host's VMs: their readiness, their health and the exit of their main commands. It passes these
 * events between the guest agents and the VM actors. Runs on the thread of {@link LocalHostActor}.
 */
final class GuestTracker {
    /** An event about a guest. */
    sealed interface Event extends HostActor.Command {
        String vm();
    }

    private record StatusChanged(String vm, GuestView view) implements Event {}

    private record CommandEnded(String vm, String reason, int code) implements Event {}

    private record WalRefused(String vm, WalRefusal refusal) implements Event {}

    /** A signal that a client sent to a VM's main command. */
    private record Signal(int number, String client, long sentNs) {}

    /** All attached clients have received the main command's exit status. */
    private record ExitDelivered(String vm, VmEvent event) implements Event {}

    /** A command that exits later than this after a signal probably has another reason. */
    private static final Duration SIGNAL_RELEVANT = Duration.ofMinutes(1);

    private final GuestHandler guests;
    private final VmHost host;
    private final ActorRef<HostActor.Command> self;
    private final BiConsumer<String, VmCommand> vms;
    private final Map<String, GuestView> views = new HashMap<>();

    private final Map<String, Signal> signals = new HashMap<>();

    /** The VMs that are paused, also while they migrate. */
    private final Set<String> paused = new HashSet<>();

    private final Set<String> outgoing = new HashSet<>();

    private final Set<String> held = new HashSet<>();

    /** The results of {@link #commandStarted} that are still open. */
    private final Map<String, CompletableFuture<VmReply>> commandStarts = new HashMap<>();

    /** The exits of main commands, kept until the VM starts again. */
    private final Map<String, VmEvent.CommandEnded> commandEnds = new HashMap<>();

    /**
     * Creates the tracker.
     *
     * @param self the host actor, which receives the events so that they are handled on its thread
     * @param vms forwards a command to a VM's actor
     */
    GuestTracker(
            GuestHandler guests, VmHost host, ActorRef<HostActor.Command> self, BiConsumer<String, VmCommand> vms) {
        this.guests = guests;
        this.host = host;
        this.self = self;
        this.vms = vms;
        guests.agents().setListener(new GuestAgents.Listener() {
            @Override
            public void statusChanged(String vm, GuestStatus status) {
                self.tell(new StatusChanged(
                        vm,
                        new GuestView(
                                status.ready(),
                                status.health(),
                                status.started(),
                                status.problem().isEmpty() ? null : status.problem(),
                                status.resumed() ? true : null)));
            }

            @Override
            public void commandEnded(String vm, String reason, int code) {
                self.tell(new CommandEnded(vm, reason, code));
            }

            @Override
            public void walRefused(String vm, WalRefusal refusal) {
                self.tell(new WalRefused(vm, refusal));
            }
        });
    }

    void handle(Event news) {
        if (news instanceof StatusChanged seen) {
            GuestView before = Objects.requireNonNullElse(views.put(seen.vm(), seen.view()), GuestView.NONE);
            if (before.health().equals(GuestStatus.UNHEALTHY)
                    != seen.view().health().equals(GuestStatus.UNHEALTHY)) {
                host.policies().healthChanged(seen.vm(), seen.view());
            }
            vms.accept(seen.vm(), new VmCommand.GuestChanged(seen.view()));
        } else if (news instanceof CommandEnded ended) {
            VmEvent.CommandEnded event =
                    new VmEvent.CommandEnded(ended.reason() + recentSignal(ended.vm()), ended.code());
            commandEnds.put(ended.vm(), event);
            applyOnceDelivered(ended.vm(), event);
        } else if (news instanceof WalRefused refused) {
            host.policies().walRefused(refused.vm(), refused.refusal());
        } else if (news instanceof ExitDelivered seenOff) {
            if (commandEnds.get(seenOff.vm()) == seenOff.event()) {
                vms.accept(seenOff.vm(), new VmCommand.Apply(seenOff.event(), reply -> {}));
            }
        }
        reportStart(news.vm());
    }

    /** Completes when the main command of a VM that is not stopped has started, or cannot start any more. */
    CompletionStage<VmReply> commandStarted(String vm) {
        CompletableFuture<VmReply> result = commandStarts.computeIfAbsent(vm, name -> new CompletableFuture<>());
        reportStart(vm);
        return result;
    }

    private void reportStart(String vm) {
        if (Boolean.TRUE.equals(views.getOrDefault(vm, GuestView.NONE).started())) {
            Optional.ofNullable(commandStarts.remove(vm)).ifPresent(result -> result.complete(VmReply.done(vm)));
        } else if (commandEnds.containsKey(vm)) {
            failStart(vm, commandEnds.get(vm).reason());
        }
    }

    private void failStart(String vm, String why) {
        Optional.ofNullable(commandStarts.remove(vm))
                .ifPresent(result -> result.complete(
                        VmReply.failed(vm, ErrorCode.REFUSED, "the command of VM " + vm + " did not start: " + why)));
    }

    /** Fails the callers that wait for the guest. */
    private void stopped(String vm, String why) {
        views.remove(vm);
        failStart(vm, why);
        guests.agents().vmStopped(vm, why);
    }

    void shutDown(ShutDownGuest shut) {
        shut.send(guests.agents()).whenComplete((done, failure) -> {
            if (failure != null) {
                shut.actor().tell(new VmCommand.GracePeriodExpired(shut.life()));
            }
        });
    }

    private void applyOnceDelivered(String vm, VmEvent exit) {
        guests.exitDelivered(vm).thenRun(() -> self.tell(new ExitDelivered(vm, exit)));
    }

    /** @param kept the VM, or null if it is not on this host */
    void park(ParkSessions request, HostedVm kept) {
        String vm = request.vm();
        if (kept == null || !kept.view().in(VmState.OUTGOING)) {
            request.done().run(); // The migration has been aborted.
        } else if (!paused.contains(vm)) {
            guests.migrations().park(vm).thenRun(request.done());
        } else {
            guests.migrations().explainLoss(vm, "the VM was paused. Unpause it, and run the command again");
            request.done().run();
        }
    }

    private void updateSessions(VmView view) {
        SessionMigrations sessions = guests.migrations();
        if (view.in(VmState.INCOMING)) {
            sessions.incoming(view.name());
        } else if (view.in(VmState.RUNNING, VmState.STOPPING, VmState.PAUSED, VmState.SLEEPING)) {
            sessions.settled(view.name());
        } else if (view.in(VmState.GONE)) {
            sessions.left(view.name());
        } else if (!view.in(VmState.OUTGOING)) {
            sessions.stopped(view.name());
        }
    }

    /** Remembers who sent a signal, in case the command exits because of it. */
    void noteSignal(GuestRequest request) {
        if (request instanceof GuestRequest.ExecExchange at && at.signalledBy() != null && views.containsKey(at.vm())) {
            signals.put(at.vm(), new Signal(at.input().signal(), at.signalledBy(), System.nanoTime()));
        }
    }

    private String recentSignal(String vm) {
        Signal signal = signals.remove(vm);
        return signal == null || System.nanoTime() - signal.sentNs() > SIGNAL_RELEVANT.toNanos()
                ? ""
                : " after " + signal.client() + " sent signal " + signal.number();
    }

    /** Starts or stops managing a guest after its VM has changed state. */
    void onStateChange(VmView view, VmRecord record) {
        String vm = view.name();
        updateSessions(view);
        if (record.hold() == null || view.rests()) {
            held.remove(vm);
        } else {
            held.add(vm);
        }
        if (view.in(VmState.OUTGOING)) {
            outgoing.add(vm);
        } else if (outgoing.remove(vm) && view.in(VmState.RUNNING)) {
            guests.agents().setTime(vm); // The aborted migration may have paused the guest.
        }
        if (isMigratingPaused(view)) {
            return;
        }
        if (view.in(VmState.PAUSED)) {
            paused.add(vm);
        } else {
            paused.remove(vm);
        }
        if (LocalHostActor.isExecutingHere(view)) {
            Hypervisor hypervisor = Stream.of(Hypervisor.values())
                    .filter(known -> known.label().equals(view.hypervisorName()))
                    .findFirst()
                    .orElse(Hypervisor.AUTO);
            GuestAddresses assigned = host.network(vm).addresses();
            GuestAddresses network =
                    hypervisor.has(Capability.USER_NETWORK) ? assigned.withUserNetworks(record.spec()) : assigned;
            guests.agents().vmRunning(vm, record.spec().on(hypervisor), network, held.contains(vm));
            VmEvent ended = commandEnds.get(vm);
            if (ended != null && view.in(VmState.RUNNING)) {
                applyOnceDelivered(vm, ended); // The command exited during a migration that was then aborted.
            }
        } else if (view.in(VmState.PAUSED, VmState.SLEEPING)) {
            views.computeIfPresent(
                    vm,
                    (name, last) ->
                            new GuestView(false, last.health(), last.started(), last.problem(), last.resumed()));
        } else if (view.in(VmState.STARTING)) {
            guests.agents().vmStarting(vm);
            commandEnds.remove(vm);
            signals.remove(vm);
            views.remove(vm);
        } else {
            String reason = view.reason().isEmpty() ? "" : ": " + view.reason();
            stopped(vm, "VM " + vm + " is " + view.state() + reason);
        }
    }

    /** Whether the VM is outgoing although its guest does not execute. */
    boolean isMigratingPaused(VmView view) {
        return view.in(VmState.OUTGOING) && paused.contains(view.name());
    }

    void forget(String vm) {
        guests.migrations().left(vm);
        outgoing.remove(vm);
        paused.remove(vm);
        held.remove(vm);
        commandEnds.remove(vm);
        signals.remove(vm);
        stopped(vm, "VM " + vm + " is no longer on this host");
    }

    /** Adds the guest's readiness and health to a VM's view. */
    VmView withGuestStatus(VmView view) {
        GuestView guest = views.getOrDefault(view.name(), GuestView.NONE);
        return view.with(held.contains(view.name()) ? guest.asHeld() : guest);
    }
}

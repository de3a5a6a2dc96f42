package dev.stardust.vm.actor;

import dev.stardust.vm.spec.Hypervisor;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.BiConsumer;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * What a host knows of the guests of its VMs: how each is, and how the command ended that it is there for. Of {@link
 * HostActor}, on whose thread it is called.
 */
final class HostGuests {
    /** What is told of guests. */
    sealed interface News extends HostActor.Command {}

    /** A VM's guest is to shut down, its command having ended. */
    record ShutDownGuest(String vm, int life, ActorRef<VmCommand> actor) implements News {}

    private record Seen(String vm, GuestView view) implements News {}

    private record CommandEnded(String vm, String reason, int code) implements News {}

    /** A signal that a client sent to a VM's main command. */
    private record Signal(int number, String client, long sentNs) {}

    /** Whoever looked on at the command that ended saw that. */
    private record CommandSeenOff(String vm, VmEvent event) implements News {}

    /** A command that exits later than this after a signal probably has another reason. */
    private static final Duration SIGNAL_RELEVANT = Duration.ofMinutes(1);

    private final GuestWork guests;
    private final VmHost host;
    private final ActorRef<HostActor.Command> self;
    private final BiConsumer<String, VmCommand> vms;
    private final Map<String, GuestView> views = new HashMap<>();

    private final Map<String, Signal> signals = new HashMap<>();

    /** Ends of commands, until their VMs are started again. */
    private final Map<String, VmEvent> commandEnds = new HashMap<>();

    /**
     * Those of a host without VMs.
     *
     * @param self whom to tell the news, to hear them on its thread
     * @param vms takes what happens to a VM
     */
    HostGuests(GuestWork guests, VmHost host, ActorRef<HostActor.Command> self, BiConsumer<String, VmCommand> vms) {
        this.guests = guests;
        this.host = host;
        this.self = self;
        this.vms = vms;
        guests.agents().tell(new GuestAgents.Listener() {
            @Override
            public void guestIs(String vm, GuestView view) {
                self.tell(new Seen(vm, view));
            }

            @Override
            public void commandEnded(String vm, String reason, int code) {
                self.tell(new CommandEnded(vm, reason, code));
            }
        });
    }

    void hear(News news) {
        if (news instanceof Seen seen) {
            views.put(seen.vm(), seen.view());
            vms.accept(seen.vm(), new VmCommand.GuestIs(seen.view()));
        } else if (news instanceof CommandEnded ended) {
            VmEvent event = new VmEvent.CommandEnded(ended.reason() + recentSignal(ended.vm()), ended.code());
            commandEnds.put(ended.vm(), event);
            guests.sessions().seenOff(ended.vm()).thenRun(() -> self.tell(new CommandSeenOff(ended.vm(), event)));
        } else if (news instanceof CommandSeenOff seenOff) {
            if (commandEnds.get(seenOff.vm()) == seenOff.event()) {
                vms.accept(seenOff.vm(), new VmCommand.Apply(seenOff.event(), reply -> {}));
            }
        } else if (news instanceof ShutDownGuest shut) {
            guests.agents().shutDown(shut.vm(), null).whenComplete((done, failure) -> {
                if (failure != null) {
                    shut.actor().tell(new VmCommand.ShutDownLasts(shut.life()));
                }
            });
        }
    }

    /** Remembers who sent a signal, in case the command exits because of it. */
    void noteSignal(GuestRequest request) {
        if (request instanceof GuestRequest.AtGuest at && at.signalledBy() != null && views.containsKey(at.vm())) {
            signals.put(at.vm(), new Signal(at.input().signal(), at.signalledBy(), System.nanoTime()));
        }
    }

    private String recentSignal(String vm) {
        Signal signal = signals.remove(vm);
        return signal == null || System.nanoTime() - signal.sentNs() > SIGNAL_RELEVANT.toNanos()
                ? ""
                : " after " + signal.client() + " sent signal " + signal.number();
    }

    /** A VM has come into another state. */
    void follow(VmView view, VmRecord record) {
        String vm = view.name();
        if (HostActor.isThere(view)) {
            boolean qemu = view.hypervisor().startsWith(Hypervisor.QEMU.label());
            GuestNetwork network = qemu ? host.network(vm).withUserNetworks(record.spec()) : host.network(vm);
            guests.agents().runs(vm, qemu ? record.spec().on(Hypervisor.QEMU) : record.spec(), network);
            VmEvent ended = commandEnds.get(vm);
            if (ended != null && view.in(VmState.RUNNING)) {
                vms.accept(
                        vm,
                        new VmCommand.Apply(
                                ended,
                                reply -> {})); // It ended while the VM was on its way to another host, and came back.
            }
        } else if (view.in(VmState.STARTING)) {
            commandEnds.remove(vm);
            signals.remove(vm);
            views.remove(vm);
        } else {
            views.remove(vm);
            String reason = view.reason().isEmpty() ? "" : ": " + view.reason();
            guests.agents().ends(vm, "VM " + vm + " is " + view.state() + reason);
        }
    }

    void forget(String vm) {
        views.remove(vm);
        commandEnds.remove(vm);
        signals.remove(vm);
        guests.agents().ends(vm, "VM " + vm + " is gone from this host");
    }

    /** What its host shows of a VM, with what is known of its guest. */
    VmView with(VmView view) {
        return view.with(views.getOrDefault(view.name(), GuestView.NONE));
    }
}

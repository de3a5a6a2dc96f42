package dev.stardust.ops.host;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.migration.actor.Migrations;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;

/** Stops this host's guests for one {@link HostShutdown}. */
final class GuestShutdowns {
    private static final Duration REQUEST_TIME = Duration.ofSeconds(10);

    private final String hostId;
    private final StateCache stateCache;
    private final Hosts actors;
    private final HostClient hostClient;
    private final Set<String> asked = new TreeSet<>();

    /** The VMs with a request that is under way or has succeeded. */
    private final Set<String> served = ConcurrentHashMap.newKeySet();

    GuestShutdowns(String hostId, StateCache stateCache, Hosts actors, HostClient hostClient) {
        this.hostId = hostId;
        this.stateCache = stateCache;
        this.actors = actors;
        this.hostClient = hostClient;
    }

    /** Returns the VMs that were asked to shut down. */
    Set<String> asked() {
        return asked;
    }

    /** Asks a guest to shut down, unless it is doing so. The caller repeats this, because a busy VM refuses the request. */
    void ask(VmView view, Duration timeLeft) {
        String vm = view.name();
        if (view.in(VmState.OUTGOING, VmState.INCOMING)) {
            cancelMigration(vm);
            return;
        }
        // A VM that is stopping already keeps its own cause.
        if (view.in(VmState.STOPPING) || !served.add(vm)) {
            return;
        }
        asked.add(vm);
        boolean hasAgent =
                entry(vm).filter(entry -> entry.spec().linux() != null).isPresent();
        CompletionStage<VmReply> reply = hasAgent || view.in(VmState.STARTING)
                ? act(vm, HostActor.Verb.END, null)
                : pressPowerButton(vm, timeLeft);
        reply.whenComplete((answer, failure) -> {
            if (failure != null || !answer.ok()) {
                served.remove(vm);
            }
        });
    }

    /** Asks the source to cancel a migration. It refuses once the VM has moved. */
    void cancelMigration(String vm) {
        Placement source = stateCache.now().placements().get(vm);
        var unused = actors.<Migrations.Command, Migrations.Response>ask(
                source == null ? hostId : source.host(),
                Migrations.NAME,
                REQUEST_TIME,
                "cancelling the migration",
                replyTo -> new Migrations.Cancel(vm, replyTo));
    }

    /** The host forgets the cause of the stop if the guest takes longer than the time in the request. */
    private CompletionStage<VmReply> pressPowerButton(String vm, Duration timeLeft) {
        return act(vm, HostActor.Verb.POWER_BUTTON, (int) timeLeft.toSeconds())
                .thenCompose(reply -> reply.ok() || reply.code() == ErrorCode.CONFLICT
                        ? CompletableFuture.completedStage(reply)
                        : act(vm, HostActor.Verb.END, null));
    }

    void kill(String vm) {
        var unused = act(vm, HostActor.Verb.STOP, null);
    }

    private CompletionStage<VmReply> act(String vm, HostActor.Verb verb, Integer patienceS) {
        // A VM that was started with --rm is removed, and does not start again.
        StopCause cause = entry(vm).map(VmEntry::passing).isPresent()
                ? new StopCause(StopCause.Kind.REQUEST, StopCause.HOST_SHUTDOWN.text())
                : StopCause.HOST_SHUTDOWN;
        return hostClient.tell(
                hostId,
                vm,
                REQUEST_TIME,
                replyTo -> new HostActor.LifecycleRequest(vm, verb, patienceS, cause, replyTo));
    }

    private Optional<VmEntry> entry(String vm) {
        return stateCache.now().find(Kind.VMS, vm);
    }
}

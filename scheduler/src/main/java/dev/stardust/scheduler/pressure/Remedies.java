package dev.stardust.scheduler.pressure;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.move.MoveStep;
import dev.stardust.scheduler.move.RebalancePlanner;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.PressureRequest;
import dev.stardust.vm.host.SleepRequest;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.state.ClusterState;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;

/** Performs the steps of {@link PressureCore}, and reports them as events. No method blocks. */
record Remedies(PressureHost host) {

    private static final Duration TIMEOUT = Duration.ofMinutes(10);
    private static final int GC_TIMEOUT_S = 20;

    /** The time that a guest gets to fill its balloon. */
    private static final Duration INFLATION = Duration.ofSeconds(2);

    CompletionStage<?> perform(PressureCore.Step step) {
        return CompletableFuture.completedFuture(step.vm())
                .thenCompose(vm -> start(step.action(), vm).thenAccept(done -> {}))
                .orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
    }

    private CompletionStage<?> start(Action action, String vm) {
        return switch (action) {
            case DROP_HOST_CACHES -> host.caches().drop();
            case DROP_GUEST_CACHE -> dropGuestCache(vm);
            case INFLATE ->
                local(reply -> new PressureRequest.Balloon(vm, true, reply))
                        .thenRun(() -> report(vm, "inflated its balloon"))
                        .thenCompose(set -> Hosts.later(INFLATION, () -> CompletableFuture.completedStage(null)));
            case DEFLATE -> local(reply -> new PressureRequest.Balloon(vm, false, reply));
            case MOVE -> move(vm);
            case THROTTLE -> host.workers().machine(vm).orElseThrow().throttle();
            case PAUSE -> local(reply -> new SleepRequest.Pause(vm, SleepRequest.Reason.WAITING, reply));
            case SLEEP -> reported(vm, local(reply -> new SleepRequest.Sleep(vm, SleepRequest.Reason.WAITING, reply)));
            case SLEEP_IDLE -> local(reply -> new SleepRequest.Sleep(vm, SleepRequest.Reason.IDLE, reply));
            case UNPAUSE -> act(vm, HostActor.Verb.UNPAUSE);
            case WAKE -> reported(vm, act(vm, HostActor.Verb.WAKE));
        };
    }

    private CompletionStage<?> dropGuestCache(String vm) {
        return host.hostClient()
                .<GcRequest.Response>ask(
                        host.id(),
                        TIMEOUT,
                        "dropping the page cache of VM " + vm,
                        replyTo -> new GcRequest(vm, PressureRequest.GC_TRIGGER, GC_TIMEOUT_S, replyTo))
                .thenAccept(response -> response.reply().orThrow())
                .thenRun(() -> report(vm, "dropped its page cache"));
    }

    private CompletionStage<?> move(String vm) {
        ClusterState state = host.stateCache().now();
        if (!state.isOn(vm, host.id())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT, "cannot migrate VM " + vm + ": it has already left this host");
        }
        String why = "because " + state.hostName(host.id()) + " was short of memory";
        return new RebalancePlanner(host.hostClient()).otherHost(state, vm).thenCompose(target -> {
            return host.leader()
                    .start(state, MoveStep.Live.of(state, vm, target, why))
                    .thenRun(() -> report(vm, "migrating it to " + state.hostName(target)));
        });
    }

    private CompletionStage<Void> local(Function<Consumer<VmReply>, HostActor.Command> request) {
        return host.ask(request).thenAccept(VmReply::orThrow);
    }

    private CompletionStage<Void> act(String vm, HostActor.Verb verb) {
        return host.hostClient()
                .tell(host.id(), vm, TIMEOUT, replyTo -> new HostActor.LifecycleRequest(vm, verb, replyTo))
                .thenAccept(VmReply::orThrow);
    }

    /** Reports only a failure, because the VM's new state is an event already. */
    private CompletionStage<Void> reported(String vm, CompletionStage<Void> step) {
        return step.whenComplete((done, failure) -> {
            if (failure != null) {
                report(vm, Causes.text(failure));
            }
        });
    }

    private void report(String vm, String text) {
        host.events().addForVm(vm, host.stateCache().now().idOf(vm), "memory pressure: " + text);
    }
}

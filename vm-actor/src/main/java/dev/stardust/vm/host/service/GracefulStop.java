package dev.stardust.vm.host.service;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.GuestSetup;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Requests the graceful stop of a VM with a chosen grace period. The VM's host asks the guest to shut down, waits, and
 * then powers the VM off: see {@link HostActor.Verb#END}.
 *
 * @param timeS the grace period in seconds, or null for the VM's own setting
 */
public record GracefulStop(
        HostClient hostClient, ClusterState clusterState, String vm, Integer timeS, StopCause cause) {
    /** How long a guest with the agent may take to flush its disks and power off, after the grace period. */
    public static final Duration FLUSH_TIME = Duration.ofSeconds(10);

    /** How long the host may be without progress, in addition to the time that the guest gets. */
    private static final Duration HOST_TIMEOUT = Duration.ofSeconds(60);

    /** Returns how long the main command may take to exit, or a guest without the agent to shut down. */
    public static Duration gracePeriod(ResolvedSpec spec, Integer timeS) {
        GuestSetup setup =
                spec.workload() == null ? GuestSetup.NONE : spec.workload().guest();
        return Duration.ofSeconds(timeS == null ? setup.patienceS() : timeS);
    }

    /** Completes when the VM has stopped, or with the host's refusal. Fails if the host is unreachable. */
    public CompletionStage<VmReply> send() {
        String host = clusterState.requireAlive(vm);
        Duration limit = gracePeriod(clusterState.vms().get(vm).spec(), timeS).plus(FLUSH_TIME);
        return clusterState.hosts().get(host).level() >= HostEntry.GRACEFUL_STOP_LEVEL
                ? end(host, limit)
                : stopOnOlderHost(host, limit);
    }

    /** A host whose node restarts completes the stop, but never replies. */
    private CompletionStage<VmReply> end(String host, Duration limit) {
        CompletableFuture<VmReply> result =
                ask(host, HostActor.Verb.END, limit).toCompletableFuture().copy();
        watch(host, result, false);
        return result;
    }

    /** Completes {@code result} once the VM was down twice in a row, so that a reply on its way arrives first. */
    private void watch(String host, CompletableFuture<VmReply> result, boolean wasDown) {
        Background.shared().after("graceful-stop", RetryPolicy.STEADY.delayMs(), () -> {
            if (!result.isDone()) {
                hostClient.look(host, vm).thenAccept(view -> {
                    boolean down = view.filter(VmView::rests).isPresent();
                    if (!down || !wasDown) {
                        watch(host, result, down);
                    } else if (view.get().in(VmState.FAILED)) {
                        result.complete(VmReply.failed(
                                vm, ErrorCode.INTERNAL, view.get().reason()));
                    } else {
                        result.complete(VmReply.done(vm));
                    }
                });
            }
        });
    }

    /** For {@code END}, a host of 0.4 ignores the grace period of the request, and loses the command's exit code. */
    private CompletionStage<VmReply> stopOnOlderHost(String host, Duration limit) {
        return ask(host, HostActor.Verb.SHUT_DOWN, Duration.ZERO)
                .thenCompose(asked -> asked.code() == ErrorCode.REFUSED && timeS != null
                        ? pressPowerButton(host, asked)
                        : CompletableFuture.completedStage(asked))
                .thenCompose(asked -> asked.ok() || asked.code() == ErrorCode.REFUSED
                        ? powerOffWhenDown(host, asked.ok(), limit)
                        : CompletableFuture.completedStage(asked));
    }

    /** Returns {@code refusal} if the button cannot be pressed, because the VM is not running. */
    private CompletionStage<VmReply> pressPowerButton(String host, VmReply refusal) {
        return ask(host, HostActor.Verb.POWER_BUTTON, Duration.ZERO)
                .thenApply(pressed -> pressed.ok() ? pressed : refusal);
    }

    private CompletionStage<VmReply> powerOffWhenDown(String host, boolean wasAsked, Duration limit) {
        // A guest that has refused may be flushing its disks already.
        VmState[] busy =
                wasAsked ? new VmState[] {VmState.RUNNING, VmState.STOPPING} : new VmState[] {VmState.STOPPING};
        return RetryPolicy.POLL
                .within(limit)
                .start()
                .repeatUntil(view -> view.filter(seen -> seen.in(busy)).isEmpty(), () -> hostClient.find(host, vm))
                .thenCompose(last -> ask(host, HostActor.Verb.STOP, Duration.ZERO));
    }

    private CompletionStage<VmReply> ask(String host, HostActor.Verb verb, Duration guestTime) {
        return new LongRequests(hostClient, clusterState, host, Subject.ofVm(vm))
                .ask(
                        HOST_TIMEOUT.plus(guestTime),
                        "stopping VM " + vm,
                        replyTo -> new HostActor.LifecycleRequest(vm, verb, timeS, cause, replyTo));
    }
}

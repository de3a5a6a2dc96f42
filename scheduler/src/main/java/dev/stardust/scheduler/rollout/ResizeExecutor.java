package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.host.HostWatch;
import dev.stardust.scheduler.request.RequestProgress;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.Reconfigure.Result;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.storage.HostTasks.Subject;
import dev.stardust.vm.worker.client.WorkerUse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Sends a reserved {@link Resize} to the VM's host, and records the outcome in the VM's entry. While the outcome is
 * unknown the reservation stays, and the leader repeats the request.
 */
final class ResizeExecutor {
    private static final RetryPolicy WHILE_UNKNOWN = RetryPolicy.everyMs(500);

    /** How long a host may be busy with the first request, or with its own start. */
    private static final Duration SETTLE_TIMEOUT = Duration.ofMinutes(1);

    /** The time for the host's own work, which may include a migration to another worker. */
    private static final Duration HOST_TIMEOUT = Duration.ofMinutes(2);

    /** The number of steps of a large change, each of which may use up the guest's timeout. */
    private static final int GUEST_STEPS = 4;

    private final StateCache stateCache;
    private final HostClient hosts;
    private final ResizeEntry resize;
    private final Consumer<RequestProgress> progress;
    private final String vm;
    private final OptionalLong term;

    ResizeExecutor(StateCache stateCache, HostClient hosts, ResizeEntry resize, Consumer<RequestProgress> progress) {
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.resize = resize;
        this.progress = progress;
        this.vm = resize.wanted().spec().name();
        this.term = stateCache.leaderTerm();
    }

    static boolean isOpen(ClusterState state, ResizeEntry resize) {
        return state.find(Kind.RESIZES, resize.wanted().spec().name())
                .filter(stored -> stored.id().equals(resize.id()))
                .isPresent();
    }

    /** Asks the VM's host to apply a spec. */
    static CompletionStage<Result> send(
            StateCache stateCache, HostClient hosts, ClusterState state, ResolvedSpec spec, int timeoutS) {
        String host = state.placed(spec.name()).host();
        return HostWatch.watching(
                stateCache,
                state,
                host,
                new LongRequests(hosts, state, host, Subject.ofVm(spec.name()))
                        .<Result>ask(
                                HOST_TIMEOUT.plusSeconds((long) GUEST_STEPS * timeoutS),
                                "changing VM " + spec.name(),
                                replyTo -> new Reconfigure(spec.name(), spec, timeoutS, false, replyTo)));
    }

    /**
     * Sends the request for the first time.
     *
     * @param created the volumes that the plan created, which are dropped if the host refuses the change
     */
    CompletionStage<Void> start(ClusterState planned, List<String> created) {
        return isUnfenced(planned)
                .thenCompose(unfenced -> unfenced
                        ? CompletableFuture.completedStage(new Result(
                                VmReply.failed(vm, ErrorCode.CONFLICT, ""),
                                null,
                                Map.of("volumes", LiveChanges.NEEDS_FENCING),
                                List.of()))
                        : ask(planned, resize.wanted().spec()))
                .thenCompose(result -> {
                    if (isKnown(result)) {
                        return finish(result, List.of());
                    }
                    return mayHaveActed(result) ? repeat() : finish(result, created);
                });
    }

    /** Whether the change would let a VM fail over that runs in a worker without a fencing timer. */
    private CompletionStage<Boolean> isUnfenced(ClusterState state) {
        return state.vms().get(vm).failsOver() || !resize.wanted().failsOver()
                ? CompletableFuture.completedStage(false)
                : hosts.look(state.placed(vm).host(), vm).thenApply(view -> view.filter(
                                seen -> seen.worker().isEmpty() || WorkerUse.isFenced(seen.worker()))
                        .isEmpty());
    }

    /** Sends the request again, until the host reports what the VM has. */
    CompletionStage<Void> repeat() {
        return repeat(WHILE_UNKNOWN
                .within(SETTLE_TIMEOUT.plusSeconds(resize.timeoutS()))
                .start());
    }

    private CompletionStage<Void> repeat(Retry retry) {
        return stateCache.current().thenCompose(state -> {
            requireOwnership(state);
            String host = state.placed(vm).host();
            if (state.stateOf(host) != HostState.ALIVE) {
                throw unfinished("its host " + state.hostName(host) + " is down");
            }
            return askIfReachable(state, resize.wanted().spec()).thenCompose(result -> {
                if (isKnown(result)) {
                    return finish(result, List.of());
                }
                return retry.later(() -> repeat(retry), () -> revert(result));
            });
        });
    }

    /** The host keeps refusing the change, but may have applied a part of it earlier. */
    private CompletionStage<Void> revert(Result refusal) {
        return stateCache
                .current()
                .thenCompose(state -> {
                    requireOwnership(state);
                    return askIfReachable(state, state.vms().get(vm).spec());
                })
                .thenCompose(result -> {
                    if (!isKnown(result)) {
                        throw unfinished(refusal.reply().message());
                    }
                    return finish(
                            new Result(refusal.reply(), result.actual(), refusal.needsRestart(), List.of()), List.of());
                });
    }

    /** A restarted node holds its lease before it receives messages, and a lost request would wait for minutes. */
    private CompletionStage<Result> askIfReachable(ClusterState state, ResolvedSpec spec) {
        return hosts.look(state.placed(vm).host(), vm)
                .thenCompose(view -> view.isPresent()
                        ? ask(state, spec)
                        : CompletableFuture.completedStage(unanswered("its host does not respond")));
    }

    private Result unanswered(String why) {
        return new Result(VmReply.failed(vm, ErrorCode.TIMEOUT, why), null, Map.of(), List.of());
    }

    private CompletionStage<Result> ask(ClusterState state, ResolvedSpec spec) {
        return send(stateCache, hosts, state, spec, resize.timeoutS())
                .exceptionally(failure -> unanswered(Causes.text(failure)));
    }

    private static boolean isKnown(Result result) {
        return result.reply().ok() || result.actual() != null;
    }

    /** Whether a failure may have happened in the middle of the change. Any other failure is a refusal. */
    static boolean mayHaveActed(Result result) {
        return result.reply().code() == ErrorCode.TIMEOUT || result.reply().code() == ErrorCode.INTERNAL;
    }

    private void requireOwnership(ClusterState state) {
        if (term.isEmpty() || !term.equals(stateCache.leaderTerm())) {
            throw unfinished("the leader has changed");
        }
        if (!isOpen(state, resize)) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm + " was removed or failed over during the change: see 'stardust events " + vm + "'");
        }
    }

    private ClusterException unfinished(String why) {
        return new ClusterException(
                ErrorCode.TIMEOUT,
                "the change of VM " + vm + " has not finished: " + why
                        + ". The cluster keeps trying: follow it with 'stardust events -f " + vm + "'");
    }

    private CompletionStage<Void> finish(Result result, List<String> unusedVolumes) {
        return stateCache
                .change("recording the change of VM " + vm, state -> {
                    requireOwnership(state);
                    return outcome(state, resize, result, unusedVolumes, term.orElseThrow());
                })
                .thenRun(() -> {
                    if (!result.reply().ok()) {
                        boolean restartHelps = !result.needsRestart().isEmpty()
                                && resize.wanted().passing() == null;
                        throw ClusterException.detailed(
                                result.reply().code(),
                                failure(result),
                                restartHelps ? ErrorDetail.Kind.RESTART_NEEDED.detail() : null);
                    }
                    progress.accept(RequestProgress.soFar(1, 1, String.join("\n", result.steps())));
                });
    }

    /** Returns the transaction that releases the reservation, and gives the VM's entry what the host reported. */
    static Change<Void> outcome(
            ClusterState state, ResizeEntry resize, Result result, List<String> unusedVolumes, long term) {
        String vm = resize.wanted().spec().name();
        VmEntry before = state.vms().get(vm);
        List<Compare> when = new ArrayList<>(
                List.of(new Compare.InTerm(term), state.unchanged(Kind.VMS, vm), state.unchanged(Kind.RESIZES, vm)));
        List<Op> then = new ArrayList<>(List.of(Kind.RESIZES.delete(vm)));
        if (isKnown(result)) {
            then.addAll(DeploymentPlan.Step.writing(
                    before,
                    (result.reply().ok() ? resize.wanted() : before.resized(result.actual())).succeeding(before)));
        }
        for (String volume : unusedVolumes) {
            if (state.usersOf(volume).equals(List.of(vm))) {
                when.add(state.unchanged(Kind.VOLUMES, volume));
                then.add(Kind.VOLUMES.delete(volume));
            }
        }
        return new Change<>(when, then, null);
    }

    private String failure(Result result) {
        if (result.needsRestart().isEmpty()) {
            return progressOf(result);
        }
        return "cannot change VM " + vm + " without a restart: "
                + String.join("; ", new TreeSet<>(result.needsRestart().values())) + ". Nothing was changed. "
                + (resize.wanted().passing() == null
                        ? ResizeEntry.RESTART_ADVICE
                        : "A restart would remove the VM (--rm), so run a new one");
    }

    /** Describes a failed change, and how far it got. */
    static String progressOf(Result result) {
        ResolvedSpec actual = result.actual();
        return result.reply().message()
                + result.steps().stream().map(step -> "\ncompleted: " + step).collect(Collectors.joining())
                + (actual == null
                        ? ""
                        : "\n" + actual.name() + " now has " + actual.cpus().count()
                                + (actual.cpus().count() == 1 ? " vCPU and " : " vCPUs and ") + actual.memoryMib()
                                + " MiB of memory; 'stardust device ls " + actual.name() + "' shows its devices");
    }
}

package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Compare;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.host.HostWatch;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.LongRequests;
import dev.stardust.vm.actor.Reconfigure;
import dev.stardust.vm.actor.Reconfigure.Result;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ResizeEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.volume.HostTasks.Subject;
import dev.stardust.vm.worker.WorkerUse;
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

    private final Catalog catalog;
    private final HostDesk hosts;
    private final ResizeEntry resize;
    private final Consumer<RequestProgress> progress;
    private final String vm;
    private final OptionalLong term;

    ResizeExecutor(Catalog catalog, HostDesk hosts, ResizeEntry resize, Consumer<RequestProgress> progress) {
        this.catalog = catalog;
        this.hosts = hosts;
        this.resize = resize;
        this.progress = progress;
        this.vm = resize.wanted().spec().name();
        this.term = catalog.leaderTerm();
    }

    static boolean isOpen(Picture picture, ResizeEntry resize) {
        return picture.find(Kind.RESIZES, resize.wanted().spec().name())
                .filter(stored -> stored.id().equals(resize.id()))
                .isPresent();
    }

    /** Asks the VM's host to apply a spec. */
    static CompletionStage<Result> send(
            Catalog catalog, HostDesk hosts, Picture picture, ResolvedSpec spec, int timeoutS) {
        String host = picture.placed(spec.name()).host();
        return HostWatch.watching(
                catalog,
                picture,
                host,
                new LongRequests(hosts, picture, host, Subject.ofVm(spec.name()))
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
    CompletionStage<Void> start(Picture planned, List<String> created) {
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
    private CompletionStage<Boolean> isUnfenced(Picture picture) {
        return picture.vms().get(vm).failsOver() || !resize.wanted().failsOver()
                ? CompletableFuture.completedStage(false)
                : hosts.look(picture.placed(vm).host(), vm).thenApply(view -> view.filter(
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
        return catalog.current().thenCompose(picture -> {
            requireOwnership(picture);
            String host = picture.placed(vm).host();
            if (picture.stateOf(host) != HostState.ALIVE) {
                throw unfinished("its host " + picture.hostName(host) + " is down");
            }
            return askIfReachable(picture, resize.wanted().spec()).thenCompose(result -> {
                if (isKnown(result)) {
                    return finish(result, List.of());
                }
                return retry.later(() -> repeat(retry), () -> revert(result));
            });
        });
    }

    /** The host keeps refusing the change, but may have applied a part of it earlier. */
    private CompletionStage<Void> revert(Result refusal) {
        return catalog.current()
                .thenCompose(picture -> {
                    requireOwnership(picture);
                    return askIfReachable(picture, picture.vms().get(vm).spec());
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
    private CompletionStage<Result> askIfReachable(Picture picture, ResolvedSpec spec) {
        return hosts.look(picture.placed(vm).host(), vm)
                .thenCompose(view -> view.isPresent()
                        ? ask(picture, spec)
                        : CompletableFuture.completedStage(unanswered("its host does not respond")));
    }

    private Result unanswered(String why) {
        return new Result(VmReply.failed(vm, ErrorCode.TIMEOUT, why), null, Map.of(), List.of());
    }

    private CompletionStage<Result> ask(Picture picture, ResolvedSpec spec) {
        return send(catalog, hosts, picture, spec, resize.timeoutS())
                .exceptionally(failure -> unanswered(Causes.text(failure)));
    }

    private static boolean isKnown(Result result) {
        return result.reply().ok() || result.actual() != null;
    }

    /** Whether a failure may have happened in the middle of the change. Any other failure is a refusal. */
    static boolean mayHaveActed(Result result) {
        return result.reply().code() == ErrorCode.TIMEOUT || result.reply().code() == ErrorCode.INTERNAL;
    }

    private void requireOwnership(Picture picture) {
        if (term.isEmpty() || !term.equals(catalog.leaderTerm())) {
            throw unfinished("the leader has changed");
        }
        if (!isOpen(picture, resize)) {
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
        return catalog.change("recording the change of VM " + vm, picture -> {
                    requireOwnership(picture);
                    return outcome(picture, resize, result, unusedVolumes, term.orElseThrow());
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
            Picture picture, ResizeEntry resize, Result result, List<String> unusedVolumes, long term) {
        String vm = resize.wanted().spec().name();
        VmEntry before = picture.vms().get(vm);
        List<Compare> when = new ArrayList<>(List.of(
                new Compare.InTerm(term), picture.unchanged(Kind.VMS, vm), picture.unchanged(Kind.RESIZES, vm)));
        List<Op> then = new ArrayList<>(List.of(Kind.RESIZES.delete(vm)));
        if (isKnown(result)) {
            then.addAll(DeploymentPlan.Step.writing(
                    before,
                    (result.reply().ok() ? resize.wanted() : before.resized(result.actual())).succeeding(before)));
        }
        for (String volume : unusedVolumes) {
            if (picture.usersOf(volume).equals(List.of(vm))) {
                when.add(picture.unchanged(Kind.VOLUMES, volume));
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

package dev.stardust.scheduler.actor;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.actor.DeploymentPlan.Step;
import dev.stardust.scheduler.actor.DeploymentSteps.HostRequest;
import dev.stardust.scheduler.actor.RolloutWriter.HandedOver;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.Reconfigure;
import dev.stardust.vm.actor.StopCause;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.GuardEntry;
import dev.stardust.vm.catalog.HostState;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResizeEntry;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes one deploy ({@link Rollout}) on the leader. It sends the requests that {@link DeploymentSteps} chooses to
 * the hosts, and records the progress in the cluster state.
 */
final class RolloutExecutor {
    private static final Logger LOG = LoggerFactory.getLogger(RolloutExecutor.class);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

    /** Extra start time for each VM of the deploy, because VMs that start together share the host's CPUs. */
    private static final Duration START_TIMEOUT_EACH = Duration.ofSeconds(10);

    /** How long a VM may stay busy with a failover or with a request of an earlier leader. */
    private static final Duration SETTLE_TIMEOUT = Duration.ofMinutes(1);

    private static final Duration REMOVE_TIMEOUT = Duration.ofSeconds(20);
    private static final RetryPolicy WATCH = RetryPolicy.everyMs(300);

    /** Further requests wait, because Pekko drops the messages that overflow its queue, and commits would time out. */
    private static final int MAX_OPEN_REQUESTS = 500;

    private final AsyncPermits permits = new AsyncPermits(MAX_OPEN_REQUESTS);
    private final Lane lane = Background.shared().lane("deploy");

    /** The number of VMs whose health is being polled. */
    private final AtomicInteger watched = new AtomicInteger();

    private final Catalog catalog;
    private final HostDesk hosts;
    private final Rollout rollout;
    private final RolloutWriter writer;
    private final Consumer<Scheduler.Progress> progress;
    private final DeploymentSteps steps;
    private final Duration startTimeout;
    private final CompletableFuture<Void> completion = new CompletableFuture<>();

    /** The VMs whose host may have received their change. */
    private final Set<String> sent = ConcurrentHashMap.newKeySet();

    private boolean rollbackStored;

    RolloutExecutor(Catalog catalog, HostDesk hosts, Rollout rollout, Consumer<Scheduler.Progress> progress) {
        this.catalog = catalog;
        this.hosts = hosts;
        this.rollout = rollout;
        this.writer = new RolloutWriter(catalog, rollout);
        this.progress = progress;
        this.steps = new DeploymentSteps(rollout.steps(), rollout.update());
        this.startTimeout = START_TIMEOUT
                .plus(START_TIMEOUT_EACH.multipliedBy(rollout.steps().size()))
                .plusSeconds(rollout.steps().stream()
                        .filter(step -> step.before() != null)
                        .mapToInt(step -> step.before().spec().patienceS())
                        .max()
                        .orElse(0));
    }

    /** Whether {@link #run} ended with {@code failure} because this node could not continue a rollout that is still stored. */
    static boolean isHandedOver(Throwable failure) {
        return Causes.of(failure) instanceof HandedOver;
    }

    CompletionStage<Void> run() {
        List<Step> reached =
                rollout.steps().stream().filter(rollout::wasReached).toList();
        reached.forEach(step -> sent.add(step.vm()));
        // VMs that are not restarted need not wait for their turn.
        Stream<Step> unchanged = rollout.steps().stream()
                .filter(step -> rollout.failure().isEmpty()
                        && step.change().kind() != VmChange.Kind.RESTART
                        && rollout.isDeferred(step));
        after(
                writer.writeEntries().thenCompose(written -> each(unchanged, this::applyEntry)),
                () -> advance(
                        rollout.isResumed()
                                ? steps.resume(reached, rollout.failure().orElse(null))
                                : steps.begin()));
        return completion;
    }

    private <T> CompletionStage<Void> each(Stream<T> steps, Function<T, CompletionStage<Void>> work) {
        return CompletableFuture.allOf(
                steps.map(step -> limited(() -> work.apply(step)).toCompletableFuture())
                        .toArray(CompletableFuture[]::new));
    }

    /** Runs a request once few enough are open, unless the rollout has ended on this node by then. Calls must not nest. */
    private <T> CompletionStage<T> limited(Supplier<CompletionStage<T>> request) {
        if (rollout.steps().size() <= MAX_OPEN_REQUESTS) {
            return request.get();
        }
        // Asynchronous, because a long run of requests that complete at once would overflow the stack.
        return permits.run(() -> CompletableFuture.completedStage(null)
                .thenComposeAsync(
                        turn -> {
                            writer.requireOwnership(catalog.now());
                            if (completion.isDone()) {
                                throw new HandedOver(null);
                            }
                            return request.get();
                        },
                        lane));
    }

    /**
     * Continues once {@code written} is committed. A stored rollout must not take a step that the next leader cannot
     * see.
     */
    private void after(CompletionStage<?> written, Runnable next) {
        written.whenComplete((done, failure) -> {
            if (failure != null && rollout.isStored()) {
                abandon(failure);
            } else {
                next.run();
            }
        });
    }

    private void abandon(Throwable failure) {
        if (completion.completeExceptionally(
                rollout.isCancelled(catalog.now()) ? writer.cancelled() : new HandedOver(failure))) {
            LOG.info("stopped deploying {} on this node: {}", rollout.deployment(), Causes.text(failure));
        }
    }

    private synchronized void advance(List<HostRequest> orders) {
        if (completion.isDone()) {
            return;
        }
        if (steps.reverting() && !rollbackStored) {
            rollbackStored = true;
            String why = steps.firstFailure();
            after(writer.write("starting a rollback", picture -> rollout.beginRollback(why)), () -> advance(orders));
            return;
        }
        if (steps.undoing()) {
            undo().whenComplete((done, failure) -> undone(failure));
            return;
        }
        progress.accept(Scheduler.Progress.soFar(steps.done(), steps.total(), steps.progressLines()));
        if (steps.ended()) {
            after(finish(), this::complete);
        }
        for (HostRequest order : orders) {
            // Asynchronous, because a long run of already completed steps would overflow the stack.
            executeAndAwaitHealth(order).whenCompleteAsync((reply, failure) -> answered(order, reply, failure), lane);
        }
    }

    private CompletionStage<Void> finish() {
        if (steps.halted()) {
            String why = steps.firstFailure();
            return writer.write("halting an update", picture -> rollout.halt(picture, why));
        }
        return rollout.isStored()
                ? writer.write("finishing a deploy", rollout::finish)
                : CompletableFuture.completedStage(null);
    }

    private synchronized void complete() {
        if (steps.code() == null) {
            completion.complete(null);
        } else {
            completion.completeExceptionally(new ClusterException(steps.code(), steps.message()));
        }
    }

    private void answered(HostRequest order, VmReply answer, Throwable failure) {
        if (isHandedOver(failure)) {
            abandon(failure);
            return;
        }
        Step step = order.step();
        VmReply reply = failure == null ? answer : HostDesk.failed(step.vm(), failure);
        boolean refused = !reply.ok()
                && order.verb() == DeploymentSteps.Verb.RUN_AS
                && step.change().kind() == VmChange.Kind.RESTART
                && !sent.contains(step.vm());
        after(refused ? revertEntry(step) : CompletableFuture.completedStage(null), () -> next(order, reply));
    }

    private synchronized void next(HostRequest order, VmReply reply) {
        advance(steps.answered(order, reply));
    }

    /** Executes a request. In a rolling update, a start succeeds only once the VM is healthy. */
    private CompletionStage<VmReply> executeAndAwaitHealth(HostRequest order) {
        Step step = order.step();
        if (rollout.update() == null
                || (order.verb() != DeploymentSteps.Verb.START && order.verb() != DeploymentSteps.Verb.RUN_AS)) {
            return limited(() -> execute(order));
        }
        if (rollout.wasHealthy(step)) {
            return done(step);
        }
        record Outcome(Optional<VmView> before, VmReply reply, Optional<VmView> after) {}
        return limited(() -> fetchStatus(step).thenCompose(before -> execute(order)
                        .thenCompose(reply -> fetchStatus(step).thenApply(after -> new Outcome(before, reply, after)))))
                .thenCompose(outcome -> {
                    boolean untouched = step.change().kind() == VmChange.Kind.SAME
                            && outcome.before()
                                    .map(VmView::sinceMs)
                                    .equals(outcome.after().map(VmView::sinceMs));
                    return !outcome.reply().ok() || untouched
                            ? CompletableFuture.completedStage(outcome.reply())
                            : healthy(
                                    step,
                                    step.change().live()
                                            ? outcome.before()
                                                    .map(VmView::restarts)
                                                    .orElse(0)
                                            : 0);
                });
    }

    private CompletionStage<VmReply> healthy(Step step, int earlierRestarts) {
        watched.incrementAndGet();
        return watch(step, new HealthGate(rollout.update(), step.entry().spec(), nowMs(), earlierRestarts))
                .whenComplete((reply, failure) -> watched.decrementAndGet())
                .thenCompose(reply -> reply.ok()
                        ? writer.write("recording a healthy VM", picture -> rollout.markHealthy(picture, step))
                                .thenApply(done -> reply)
                        : CompletableFuture.completedStage(reply));
    }

    private CompletionStage<VmReply> watch(Step step, HealthGate gate) {
        writer.requireOwnership(catalog.now());
        return fetchStatus(step).thenCompose(view -> gate.observe(view.orElse(null), nowMs())
                .map(CompletableFuture::completedStage)
                .orElseGet(() -> Hosts.later(pollDelay(), () -> watch(step, gate))));
    }

    /** Keeps the polls of all VMs at about a thousand a second. */
    private Duration pollDelay() {
        return Duration.ofMillis(Math.max(WATCH.delay().toMillis(), watched.get()));
    }

    private CompletionStage<Optional<VmView>> fetchStatus(Step step) {
        return hosts.look(
                catalog.now().placements().getOrDefault(step.vm(), step.place()).host(), step.vm());
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    private static CompletionStage<VmReply> done(Step step) {
        return CompletableFuture.completedStage(VmReply.done(step.vm()));
    }

    private CompletionStage<VmReply> execute(HostRequest order) {
        Step step = order.step();
        return switch (order.verb()) {
            case START -> rollout.isResumed() ? new Run(step, false).attempt() : start(step, catalog.now());
            case BACK ->
                sent.contains(step.vm())
                        ? drained(step)
                                .thenCompose(idle -> revertEntry(step))
                                .thenCompose(written -> new Run(step, true).attempt())
                        : revertEntry(step).thenCompose(written -> done(step));
            case REMOVE -> drained(step).thenCompose(idle -> act(step.vm(), step.place(), HostActor.Verb.REMOVE));
            case STOP ->
                drained(step)
                        .thenCompose(idle -> withPlacement(step, picture -> stop(step, picture.placed(step.vm()))))
                        .thenApply(reply -> reply.code() == ErrorCode.NOT_FOUND ? VmReply.done(step.vm()) : reply);
            case RUN_AS ->
                step.change().kind() == VmChange.Kind.RESTART && rollout.isDeferred(step)
                        ? drained(step)
                                .thenCompose(idle -> withPlacement(step, picture -> applyEntry(step)
                                        .thenCompose(written -> new Run(step, false).attempt())))
                        : new Run(step, false).attempt();
        };
    }

    /** A live change interrupts no connection, and a VM that an earlier leader has reached may be updated already. */
    private CompletionStage<?> drained(Step step) {
        return step.change().live()
                        || (rollout.wasReached(step) && rollout.failure().isEmpty())
                ? CompletableFuture.completedStage(null)
                : ReplicaDrain.before(step.vm(), rollout.update(), catalog.now(), hosts);
    }

    private CompletionStage<Void> applyEntry(Step step) {
        return writer.write("updating VM " + step.vm(), picture -> rollout.applyEntry(picture, step));
    }

    private CompletionStage<Void> revertEntry(Step step) {
        return writer.write(
                "rolling back a change", picture -> rollout.revertEntry(picture, step, sent.contains(step.vm())));
    }

    /** Makes a VM run as its entry in the cluster state specifies. Follows the VM to another host if it fails over. */
    private final class Run {
        private final Step step;
        private final boolean back;

        /** Whether the VM may be busy with a failover or with the same request of an earlier leader. */
        private boolean repeated;

        private Retry settling;

        /** Whether a live change failed, and the VM's entry records how far it got. */
        private boolean partlyApplied;

        Run(Step step, boolean back) {
            this.step = step;
            this.back = back;
            if (rollout.isResumed()) {
                repeat();
            }
        }

        private void repeat() {
            repeated = true;
            settling = WATCH.within(
                            SETTLE_TIMEOUT.plusSeconds(step.entry().spec().patienceS()))
                    .start();
        }

        CompletionStage<VmReply> attempt() {
            return withPlacement(step, picture -> {
                boolean moved = !picture.placed(step.vm()).equals(step.place());
                if (moved
                        && !back
                        && step.change().freshDisk()
                        && step.entry().deployment().isEmpty()
                        && step.entry().spec().extras().replicatesDisks()) {
                    return CompletableFuture.completedStage(VmReply.failed(
                            step.vm(),
                            ErrorCode.CONFLICT,
                            "its host died, and it has failed over with the replicas of its disks. Try again"));
                }
                if (moved && settling == null) {
                    settling = WATCH.within(SETTLE_TIMEOUT).start();
                }
                boolean first = step.change().kind() == VmChange.Kind.RESTART && sent.add(step.vm());
                return send(picture, moved)
                        .handle((reply, failure) -> {
                            if (failure != null) {
                                return unanswered(picture, failure);
                            }
                            if (partlyApplied) {
                                return CompletableFuture.completedStage(reply);
                            }
                            if (reply.disks() != null) {
                                return notResized(reply);
                            }
                            if (reply.ok() || reply.startWasTried()) {
                                return confirmed(picture, reply); // The host has the spec, also if the start failed.
                            }
                            if (reply.code() == ErrorCode.NOT_FOUND && GuardEntry.isDue(picture, step.vm())) {
                                // Its new host is still preparing its disks from their replicas.
                                if (settling == null) {
                                    settling = WATCH.within(SETTLE_TIMEOUT).start();
                                }
                            } else if (reply.code() == ErrorCode.NOT_FOUND && !moved) {
                                // The VM was never started, because the leader died during its first deploy.
                                return startUnlessRemoved(step, picture)
                                        .thenCompose(started -> confirmed(picture, started));
                            }
                            if (first) {
                                sent.remove(step.vm());
                            }
                            return retry(() -> CompletableFuture.completedStage(reply));
                        })
                        .thenCompose(stage -> stage);
            });
        }

        /**
         * After a live change, {@link HostActor.RunAs} only starts a VM that has stopped. A rollback that fails live
         * restarts the VM.
         */
        private CompletionStage<VmReply> send(Picture picture, boolean moved) {
            VmEntry entry = picture.vms().get(step.vm());
            Supplier<CompletionStage<VmReply>> run = () -> ask(step, picture, told -> request(entry, moved, told));
            // Dropping a disk live would delete its data, whereas a restart keeps the files.
            boolean dropsDisk = back && step.change().differences().contains("disks");
            if (!step.change().live() || dropsDisk) {
                return run.get();
            }
            return ResizeExecutor.send(catalog, hosts, picture, entry.spec(), ResizeEntry.DEFAULT_TIMEOUT_S)
                    .thenCompose(result -> result.reply().ok() || back ? run.get() : failedLive(result));
        }

        private CompletionStage<VmReply> failedLive(Reconfigure.Result result) {
            if (result.actual() != null) {
                partlyApplied = true;
                String message = ResizeExecutor.progressOf(result)
                        + "\nto apply the rest with a restart, run 'stardust stop " + step.vm() + "' and deploy again";
                return writer.write(
                                "recording the size of VM " + step.vm(),
                                picture -> rollout.keepResources(picture, step, result.actual()))
                        .thenApply(written -> VmReply.failed(step.vm(), ErrorCode.REFUSED, message));
            }
            if (!repeated && result.needsRestart().isEmpty()) {
                repeat(); // The VM may be busy with a snapshot, or another VM may be about to release a volume.
            }
            if (ResizeExecutor.mayHaveActed(result)) {
                result.reply().orThrow();
            }
            return CompletableFuture.completedStage(result.reply());
        }

        /**
         * A repeated request restarts the VM only if no host has accepted the first request. A standalone VM has no
         * record of that.
         */
        private HostActor.Command request(VmEntry entry, boolean moved, ActorRef<VmReply> told) {
            boolean due = !repeated || entry.awaitsHost() || (entry.deployment().isEmpty() && !moved);
            return new HostActor.RunAs(
                    step.vm(),
                    entry.spec(),
                    due && !back && step.change().freshDisk(),
                    due && step.change().differences().contains(DeploymentPlan.RESTART),
                    told);
        }

        /**
         * Handles a failed disk resize: starts the VM on its existing disks, unless a rollback will do so. The step
         * fails unless it is part of the rollback.
         */
        private CompletionStage<VmReply> notResized(VmReply failed) {
            CompletionStage<Void> kept = writer.write(
                    "recording the disks of VM " + step.vm(),
                    picture -> rollout.keepDisks(picture, step, failed.disks()));
            if (!back
                    && rollout.update() != null
                    && rollout.update().rollback()
                    && step.change().kind() == VmChange.Kind.RESTART) {
                return kept.thenApply(written -> failed);
            }
            return kept.thenCompose(written -> withPlacement(step, picture -> ask(
                            step,
                            picture,
                            told -> new HostActor.RunAs(
                                    step.vm(), picture.vms().get(step.vm()).spec(), false, told))
                    .thenCompose(reply -> {
                        if (back) {
                            return confirmed(picture, reply);
                        }
                        String outcome = reply.ok()
                                ? "; the VM was started without the resize"
                                : "; the VM did not start without the resize either: " + reply.message();
                        return CompletableFuture.completedStage(
                                VmReply.failed(step.vm(), ErrorCode.REFUSED, failed.message() + outcome));
                    })));
        }

        private CompletionStage<VmReply> unanswered(Picture asked, Throwable failure) {
            boolean hostGone = Causes.of(failure) instanceof HostWatch.HostGone;
            // A dead host is unreachable for a while before its lease ends.
            if (hostGone || (!repeated && asked.vms().get(step.vm()).failsOver())) {
                repeat();
            }
            return retry(() -> CompletableFuture.failedStage(failure));
        }

        private CompletionStage<VmReply> retry(Supplier<CompletionStage<VmReply>> otherwise) {
            return settling == null ? otherwise.get() : settling.later(this::attempt, otherwise);
        }

        private CompletionStage<VmReply> confirmed(Picture asked, VmReply reply) {
            return asked.vms().get(step.vm()).awaitsHost()
                    ? writer.write("confirming a change", picture -> rollout.confirm(picture, step))
                            .thenApply(done -> reply)
                    : CompletableFuture.completedStage(reply);
        }
    }

    /**
     * Sends a request to the VM's host. Fails with {@link HostWatch.HostGone} as soon as that host goes down or
     * restarts.
     */
    private CompletionStage<VmReply> ask(
            Step step, Picture picture, Function<ActorRef<VmReply>, HostActor.Command> message) {
        String host = picture.placements().getOrDefault(step.vm(), step.place()).host();
        return HostWatch.watching(
                catalog, picture, host, hosts.ask(host, startTimeout, "starting VM " + step.vm(), message));
    }

    private CompletionStage<VmReply> start(Step step, Picture picture) {
        VmEntry entry = step.in(picture).orElse(step.entry());
        return ask(
                        step,
                        picture,
                        told -> new HostActor.StartVm(
                                step.vm(), entry.spec(), step.place().epoch(), told))
                .exceptionally(failure -> HostDesk.failed(step.vm(), failure));
    }

    private CompletionStage<VmReply> stop(Step step, Placement place) {
        StopCause cause = StopCause.droppedFrom(step.entry().deployment());
        return hosts.tell(
                place.host(),
                step.vm(),
                startTimeout,
                told -> new HostActor.Act(step.vm(), HostActor.Verb.END, null, cause, told));
    }

    private CompletionStage<VmReply> act(String vm, Placement place, HostActor.Verb verb) {
        Duration timeout = verb == HostActor.Verb.REMOVE ? REMOVE_TIMEOUT : startTimeout;
        return hosts.tell(place.host(), vm, timeout, told -> new HostActor.Act(vm, verb, told));
    }

    /** Starts the VM, and removes it again if a user removed it in the meantime. */
    private CompletionStage<VmReply> startUnlessRemoved(Step step, Picture asked) {
        return start(step, asked).thenCompose(reply -> catalog.current().thenCompose(picture -> {
            boolean wanted = picture.placements().containsKey(step.vm());
            return !reply.ok() || wanted
                    ? CompletableFuture.completedFuture(reply)
                    : act(step.vm(), step.place(), HostActor.Verb.REMOVE);
        }));
    }

    /**
     * Runs {@code then} with the VM's current placement. Since the plan, the VM may have been moved or removed, or its
     * host stopped.
     */
    private CompletionStage<VmReply> withPlacement(Step step, Function<Picture, CompletionStage<VmReply>> then) {
        return catalog.current().thenApply(writer::requireOwnership).thenCompose(picture -> {
            Placement place = picture.placements().get(step.vm());
            if (place == null || step.in(picture).isEmpty()) {
                return done(step);
            }
            HostState state = picture.stateOf(place.host());
            if (step.change().kind() == VmChange.Kind.SAME && isAway(picture, step.vm(), state)) {
                return done(step);
            }
            if (state == HostState.ALIVE) {
                return then.apply(picture);
            }
            if (Failover.isFailingOver(picture, step.vm())) {
                return Hosts.later(WATCH.delay(), () -> withPlacement(step, then));
            }
            return CompletableFuture.completedFuture(VmReply.failed(
                    step.vm(),
                    ErrorCode.REFUSED,
                    "its host " + picture.hostName(place.host()) + " " + state.words()
                            + ". Start the node on that host"
                            + (state == HostState.STOPPED
                                    ? ""
                                    : ". If the host is permanently lost, discard the VM and its disks with 'stardust rm --force "
                                            + step.vm() + "' and deploy again")));
        });
    }

    /** Whether the VM cannot take requests now, because its node is stopped or it is migrating. */
    private static boolean isAway(Picture picture, String vm, HostState state) {
        return state == HostState.STOPPED || picture.goingTo(vm).isPresent();
    }

    /**
     * Removes the new VMs from the cluster state. A host that did not respond removes its copy when it next reads the
     * cluster state.
     */
    private CompletionStage<Void> undo() {
        Optional<String> why = steps.rolledBackFor();
        // A rolling update has already rolled back the VMs that it reached, and has not written the others.
        Stream<Step> written = rollout.rewritten().stream()
                .filter(step -> step.change().kind() != VmChange.Kind.RESTART || !rollout.isDeferred(step));
        return each(written, this::revertEntry)
                .thenCompose(done -> each(rollout.beforeUndo(), batch -> writer.write("removing the new VMs", batch)))
                .thenCompose(done -> why.isEmpty()
                        ? writer.write("removing the new VMs", rollout::undo)
                        : each(
                                        rollout.renumberedFirst().stream(),
                                        step -> writer.write(
                                                "rolling back " + step.vm(),
                                                picture -> rollout.renumber(picture, step)))
                                .thenCompose(back ->
                                        writer.write("rolling back", picture -> rollout.rollBack(picture, why.get()))));
    }

    private void undone(Throwable failure) {
        if (failure != null && rollout.isStored()) {
            abandon(failure);
            return;
        }
        CompletionStage<?> dropped = failure == null
                ? VolumeRemoval.removeCopies(catalog, hosts, rollout.steps())
                : CompletableFuture.failedStage(failure);
        dropped.whenComplete((done, left) -> endUndone(left));
    }

    private synchronized void endUndone(Throwable failure) {
        if (failure != null) {
            LOG.warn(
                    "cannot remove the VMs or volumes of a failed deploy from the cluster state: {}",
                    Causes.text(failure));
        }
        steps.undone(failure == null);
        progress.accept(Scheduler.Progress.soFar(steps.done(), steps.total(), steps.progressLines()));
        complete();
    }
}

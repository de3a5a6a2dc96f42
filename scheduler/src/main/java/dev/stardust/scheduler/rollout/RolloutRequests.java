package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.deploy.ReplicaDrain;
import dev.stardust.scheduler.deploy.VmRemoval;
import dev.stardust.scheduler.host.Failover;
import dev.stardust.scheduler.host.HostWatch;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan.Step;
import dev.stardust.scheduler.rollout.DeploymentSteps.HostRequest;
import dev.stardust.scheduler.snapshot.ReplacedDisks;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.service.LongRequests;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.GuardEntry;
import dev.stardust.vm.state.HostState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResizeEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.storage.HostTasks.Subject;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** Sends the requests of one deploy to the hosts, and writes each VM's entry when its turn comes. Thread-safe. */
final class RolloutRequests {
    private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

    /** Extra start time for each VM of the deploy, because VMs that start together share the host's CPUs. */
    private static final Duration START_TIMEOUT_EACH = Duration.ofSeconds(10);

    /** How long a VM may stay busy with a failover or with a request of an earlier leader. */
    private static final Duration SETTLE_TIMEOUT = Duration.ofMinutes(1);

    private static final Duration REMOVE_TIMEOUT = Duration.ofSeconds(20);
    private static final RetryPolicy WATCH = RetryPolicy.everyMs(300);

    private final StateCache stateCache;
    private final HostClient hosts;
    private final Rollout rollout;
    private final RolloutWriter writer;
    private final Duration startTimeout;

    /** The VMs whose host may have received their change. */
    private final Set<String> sent = ConcurrentHashMap.newKeySet();

    /** Whether each VM was stopped when the deploy first reached it. */
    private final Map<String, Boolean> wasStopped = new ConcurrentHashMap<>();

    private Predicate<String> previousVms;

    RolloutRequests(StateCache stateCache, HostClient hosts, Rollout rollout, RolloutWriter writer) {
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.rollout = rollout;
        this.writer = writer;
        rollout.steps().stream().filter(rollout::wasReached).forEach(step -> sent.add(step.vm()));
        this.startTimeout = START_TIMEOUT
                .plus(START_TIMEOUT_EACH.multipliedBy(rollout.steps().size()))
                .plusSeconds(rollout.steps().stream()
                        .filter(step -> step.before() != null)
                        .mapToInt(step -> step.before().spec().patienceS())
                        .max()
                        .orElse(0));
    }

    boolean wasSent(Step step) {
        return sent.contains(step.vm());
    }

    /** Whether a rollback must not run the VM: it was stopped before the deploy, or the restored revision lacks it. */
    boolean staysStopped(Step step) {
        return wasStopped.getOrDefault(step.vm(), false) || !isInPreviousRevision(step);
    }

    private synchronized boolean isInPreviousRevision(Step step) {
        if (previousVms == null) {
            previousVms = rollout.previousVms(stateCache.now());
        }
        return previousVms.test(step.vm());
    }

    /** A resumed rollout records nothing, because the earlier leader may have stopped the VM. */
    private CompletionStage<?> recordWhetherStopped(Step step) {
        return rollout.isResumed()
                ? done(step)
                : hosts.look(placeOf(step).host(), step.vm())
                        .thenAccept(view -> wasStopped.putIfAbsent(
                                step.vm(),
                                view.filter(vm -> vm.rests()
                                                && !vm.toRun()
                                                && vm.reasonCode() != ReasonCode.YIELDED_TO_JOB)
                                        .isPresent()));
    }

    private Placement placeOf(Step step) {
        return stateCache.now().placements().getOrDefault(step.vm(), step.place());
    }

    private static CompletionStage<VmReply> done(Step step) {
        return CompletableFuture.completedStage(VmReply.done(step.vm()));
    }

    CompletionStage<VmReply> execute(HostRequest order) {
        Step step = order.step();
        return switch (order.verb()) {
            case START -> rollout.isResumed() ? new Run(step, false).attempt() : start(step, stateCache.now());
            case BACK ->
                sent.contains(step.vm())
                                && !step.has(Startup.Role.JOB) // The earlier version of a job does not run again.
                        ? drained(
                                        step,
                                        Optional.ofNullable(UpdateRules.forUndo(step))
                                                .orElseGet(
                                                        () -> rollout.updates().forChange(step)))
                                .thenCompose(idle -> revertEntry(step))
                                .thenCompose(
                                        written -> staysStopped(step) ? stopAgain(step) : new Run(step, true).attempt())
                        : revertEntry(step).thenCompose(written -> done(step));
            case VACATE -> staysStopped(step) ? stopAgain(step) : done(step);
            case REINSTATE ->
                staysStopped(step) || step.has(Startup.Role.JOB) ? done(step) : startIf(step, VmView::rests);
            case REVERT -> revertEntry(step).thenCompose(written -> done(step));
            case DELAY -> throw new IllegalArgumentException("a delay is no request to a host");
            case REMOVE -> drained(step).thenCompose(idle -> act(step.vm(), step.place(), HostActor.Verb.REMOVE));
            case STOP -> {
                sent.add(step.vm()); // A rollback must start a VM again that only released a volume.
                yield recordWhetherStopped(step).thenCompose(recorded -> shutDown(step));
            }
            case YIELD -> shutDown(step, StopCause.YIELDED_TO_JOB);
            case RESUME -> resume(step);
            case RETIRE ->
                shutDown(step)
                        .thenCompose(reply -> reply.ok() ? remove(step) : CompletableFuture.completedStage(reply));
            case RUN_AS ->
                step.change().kind() == VmChange.Kind.RESTART && rollout.isDeferred(step)
                        ? recordWhetherStopped(step)
                                .thenCompose(recorded -> drained(step))
                                .thenCompose(idle -> withPlacement(step, clusterState -> applyEntry(step)
                                        .thenCompose(written -> new Run(step, false).attempt())))
                        : new Run(step, false).attempt();
        };
    }

    /** Creates a scheduled job without running it. An existing one gets its new settings at its next run. */
    CompletionStage<VmReply> prepareJob(Step step) {
        if (step.before() != null && step.before().ruled().schedule() == null) {
            return shutDown(step)
                    .thenCompose(reply -> reply.ok() ? createJob(step) : CompletableFuture.completedStage(reply));
        }
        return createJob(step);
    }

    private CompletionStage<VmReply> createJob(Step step) {
        return applyEntry(step)
                .thenCompose(written -> hosts.look(step.place().host(), step.vm()))
                .thenCompose(view -> view.isPresent()
                                || (step.before() != null
                                        && !stateCache
                                                .now()
                                                .living()
                                                .contains(step.place().host()))
                        ? done(step)
                        : ask(
                                step,
                                stateCache.now(),
                                told -> new HostActor.StartVm(
                                        step.vm(),
                                        step.entry().spec(),
                                        step.place().epoch(),
                                        CloneEntry.isConfined(
                                                        stateCache.now(),
                                                        step.entry().deployment())
                                                ? StopCause.JOB_OF_CLONE
                                                : StopCause.SCHEDULED,
                                        told)));
    }

    /** The host knows why the VM is stopped, so a new leader also leaves a VM alone that a user has stopped. */
    private CompletionStage<VmReply> resume(Step step) {
        return startIf(step, view -> view.reasonCode() == ReasonCode.YIELDED_TO_JOB);
    }

    private CompletionStage<VmReply> startIf(Step step, Predicate<VmView> due) {
        return stateCache.current().thenApply(writer::requireOwnership).thenCompose(clusterState -> {
            Placement place = clusterState.placements().getOrDefault(step.vm(), step.place());
            return hosts.find(place.host(), step.vm())
                    .thenCompose(view ->
                            view.filter(due).isPresent() ? act(step.vm(), place, HostActor.Verb.START) : done(step));
        });
    }

    private CompletionStage<VmReply> stopAgain(Step step) {
        return isInPreviousRevision(step)
                ? shutDown(step, StopCause.requestedBy("the rollback of its deployment"))
                : shutDown(step);
    }

    private CompletionStage<VmReply> shutDown(Step step) {
        return shutDown(step, StopCause.droppedFrom(step.entry().deployment()));
    }

    private CompletionStage<VmReply> shutDown(Step step, StopCause cause) {
        return drained(step)
                .thenCompose(
                        idle -> withPlacement(step, clusterState -> stop(step, clusterState.placed(step.vm()), cause)))
                .thenApply(reply -> reply.code() == ErrorCode.NOT_FOUND ? VmReply.done(step.vm()) : reply);
    }

    /** A host that does not respond removes its copy when it next reads the cluster state. */
    private CompletionStage<VmReply> remove(Step step) {
        return withPlacement(
                        step, clusterState -> act(step.vm(), clusterState.placed(step.vm()), HostActor.Verb.REMOVE))
                .thenCompose(reply -> writer.write(
                        "removing VM " + step.vm(),
                        clusterState -> new Change<>(
                                List.of(clusterState.unchanged(Kind.VMS, step.vm())),
                                step.in(clusterState).isEmpty()
                                        ? List.of()
                                        : VmRemoval.deleteOps(clusterState, step.vm()),
                                null)))
                .thenCompose(written -> done(step));
    }

    private CompletionStage<?> drained(Step step) {
        return drained(step, rollout.updates().forChange(step));
    }

    /** A live change interrupts no connection, and a VM that an earlier leader has reached may be updated already. */
    private CompletionStage<?> drained(Step step, Update update) {
        return step.change().live()
                        || (rollout.wasReached(step) && rollout.failure().isEmpty())
                ? CompletableFuture.completedStage(null)
                : ReplicaDrain.before(step.vm(), update, stateCache.now(), hosts);
    }

    CompletionStage<Void> applyEntry(Step step) {
        return writer.write("updating VM " + step.vm(), clusterState -> rollout.applyEntry(clusterState, step));
    }

    CompletionStage<Void> revertEntry(Step step) {
        return writer.write(
                "rolling back a change",
                clusterState -> rollout.revertEntry(clusterState, step, sent.contains(step.vm())));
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
            return withPlacement(step, clusterState -> {
                boolean moved = !clusterState.placed(step.vm()).equals(step.place());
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
                return send(clusterState, moved)
                        .handle((reply, failure) -> {
                            if (failure != null) {
                                return unanswered(clusterState, failure);
                            }
                            if (partlyApplied) {
                                return CompletableFuture.completedStage(reply);
                            }
                            if (reply.disks() != null) {
                                return notResized(reply);
                            }
                            if (reply.ok() || reply.startWasTried()) {
                                return confirmed(
                                        clusterState, reply); // The host has the spec, also if the start failed.
                            }
                            if (reply.code() == ErrorCode.NOT_FOUND && GuardEntry.isDue(clusterState, step.vm())) {
                                // Its new host is still preparing its disks from their replicas.
                                if (settling == null) {
                                    settling = WATCH.within(SETTLE_TIMEOUT).start();
                                }
                            } else if (reply.code() == ErrorCode.NOT_FOUND && !moved) {
                                // The VM was never started, because the leader died during its first deploy.
                                return startUnlessRemoved(step, clusterState)
                                        .thenCompose(started -> confirmed(clusterState, started));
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
        private CompletionStage<VmReply> send(ClusterState clusterState, boolean moved) {
            VmEntry entry = clusterState.vms().get(step.vm());
            Supplier<CompletionStage<VmReply>> run = () -> new ReplacedDisks(stateCache, hosts)
                    .save(clusterState, step.vm())
                    .thenCompose(saved -> saved.ok()
                            ? ask(step, clusterState, told -> request(entry, moved, told))
                            : CompletableFuture.completedStage(saved));
            // Dropping a disk live would delete its data, whereas a restart keeps the files.
            boolean dropsDisk = back && step.change().differences().contains("disks");
            if (!step.change().live() || dropsDisk) {
                return run.get();
            }
            return ResizeExecutor.send(stateCache, hosts, clusterState, entry.spec(), ResizeEntry.DEFAULT_TIMEOUT_S)
                    .thenCompose(result -> result.reply().ok() || back ? run.get() : failedLive(result));
        }

        private CompletionStage<VmReply> failedLive(Reconfigure.Result result) {
            if (result.actual() != null) {
                partlyApplied = true;
                String message = ResizeExecutor.progressOf(result)
                        + "\nto apply the rest with a restart, run 'stardust stop " + step.vm() + "' and deploy again";
                return writer.write(
                                "recording the size of VM " + step.vm(),
                                clusterState -> rollout.keepResources(clusterState, step, result.actual()))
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
                    clusterState -> rollout.keepDisks(clusterState, step, failed.disks()));
            Update update = rollout.updates().forChange(step);
            if (!back
                    && update != null
                    && update.rollback()
                    && update.maxFailureRatio() == null
                    && step.change().kind() == VmChange.Kind.RESTART) {
                return kept.thenApply(written -> failed);
            }
            return kept.thenCompose(written -> withPlacement(step, clusterState -> ask(
                            step,
                            clusterState,
                            told -> new HostActor.RunAs(
                                    step.vm(), clusterState.vms().get(step.vm()).spec(), false, told))
                    .thenCompose(reply -> {
                        if (back) {
                            return confirmed(clusterState, reply);
                        }
                        String outcome = reply.ok()
                                ? "; the VM was started without the resize"
                                : "; the VM did not start without the resize either: " + reply.message();
                        return CompletableFuture.completedStage(
                                VmReply.failed(step.vm(), ErrorCode.REFUSED, failed.message() + outcome));
                    })));
        }

        private CompletionStage<VmReply> unanswered(ClusterState asked, Throwable failure) {
            boolean hostGone = Causes.of(failure) instanceof HostWatch.HostGone;
            // A dead host is unreachable for a while before its lease ends.
            if (hostGone || (!repeated && asked.failsOver(asked.vms().get(step.vm())))) {
                repeat();
            }
            return retry(() -> CompletableFuture.failedStage(failure));
        }

        private CompletionStage<VmReply> retry(Supplier<CompletionStage<VmReply>> otherwise) {
            return settling == null ? otherwise.get() : settling.later(this::attempt, otherwise);
        }

        private CompletionStage<VmReply> confirmed(ClusterState asked, VmReply reply) {
            return asked.vms().get(step.vm()).awaitsHost()
                    ? writer.write("confirming a change", clusterState -> rollout.confirm(clusterState, step))
                            .thenApply(done -> reply)
                    : CompletableFuture.completedStage(reply);
        }
    }

    /**
     * Sends a request to the VM's host. Fails with {@link HostWatch.HostGone} as soon as that host goes down or
     * restarts.
     */
    private CompletionStage<VmReply> ask(
            Step step, ClusterState clusterState, Function<ActorRef<VmReply>, HostActor.Command> message) {
        String host =
                clusterState.placements().getOrDefault(step.vm(), step.place()).host();
        return HostWatch.watching(
                stateCache,
                clusterState,
                host,
                new LongRequests(hosts, clusterState, host, Subject.ofVm(step.vm()))
                        .ask(startTimeout, "starting VM " + step.vm(), message));
    }

    private CompletionStage<VmReply> start(Step step, ClusterState clusterState) {
        VmEntry entry = step.in(clusterState).orElse(step.entry());
        return ask(
                        step,
                        clusterState,
                        told -> new HostActor.StartVm(
                                step.vm(),
                                entry.spec(),
                                step.place().epoch(),
                                null,
                                told,
                                rollout.isHeld() ? true : null))
                .exceptionally(failure -> HostClient.failed(step.vm(), failure));
    }

    private CompletionStage<VmReply> stop(Step step, Placement place, StopCause cause) {
        return hosts.tell(
                place.host(),
                step.vm(),
                startTimeout,
                told -> new HostActor.LifecycleRequest(step.vm(), HostActor.Verb.END, null, cause, told));
    }

    private CompletionStage<VmReply> act(String vm, Placement place, HostActor.Verb verb) {
        Duration timeout = verb == HostActor.Verb.REMOVE ? REMOVE_TIMEOUT : startTimeout;
        return hosts.tell(place.host(), vm, timeout, told -> new HostActor.LifecycleRequest(vm, verb, told));
    }

    /** Starts the VM, and removes it again if a user removed it in the meantime. */
    private CompletionStage<VmReply> startUnlessRemoved(Step step, ClusterState asked) {
        return start(step, asked).thenCompose(reply -> stateCache.current().thenCompose(clusterState -> {
            boolean wanted = clusterState.placements().containsKey(step.vm());
            return !reply.ok() || wanted
                    ? CompletableFuture.completedFuture(reply)
                    : act(step.vm(), step.place(), HostActor.Verb.REMOVE);
        }));
    }

    /**
     * Runs {@code then} with the VM's current placement. Since the plan, the VM may have been moved or removed, or its
     * host stopped.
     */
    private CompletionStage<VmReply> withPlacement(Step step, Function<ClusterState, CompletionStage<VmReply>> then) {
        return stateCache.current().thenApply(writer::requireOwnership).thenCompose(clusterState -> {
            Placement place = clusterState.placements().get(step.vm());
            if (place == null || step.in(clusterState).isEmpty()) {
                return done(step);
            }
            HostState state = clusterState.stateOf(place.host());
            if (step.change().kind() == VmChange.Kind.SAME && isAway(clusterState, step.vm(), state)) {
                return done(step);
            }
            if (state == HostState.ALIVE) {
                return then.apply(clusterState);
            }
            if (Failover.isFailingOver(clusterState, step.vm())) {
                return Hosts.later(WATCH.delay(), () -> withPlacement(step, then));
            }
            return CompletableFuture.completedFuture(VmReply.failed(
                    step.vm(),
                    ErrorCode.REFUSED,
                    "its host " + clusterState.hostName(place.host()) + " " + state.words()
                            + ". Start the node on that host"
                            + (state == HostState.STOPPED
                                    ? ""
                                    : ". If the host is permanently lost, discard the VM and its disks with 'stardust rm --force "
                                            + step.vm() + "' and deploy again")));
        });
    }

    /** Whether the VM cannot take requests now, because its node is stopped or it is migrating. */
    private static boolean isAway(ClusterState clusterState, String vm, HostState state) {
        return state == HostState.STOPPED || clusterState.goingTo(vm).isPresent();
    }
}

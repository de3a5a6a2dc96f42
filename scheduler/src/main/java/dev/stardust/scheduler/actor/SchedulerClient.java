package dev.stardust.scheduler.actor;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.host.HostWatch;
import dev.stardust.scheduler.host.HostWatch.HostGone;
import dev.stardust.scheduler.move.MoveRequests;
import dev.stardust.scheduler.move.MoveStep;
import dev.stardust.scheduler.request.DeployOptions;
import dev.stardust.scheduler.request.RequestProgress;
import dev.stardust.scheduler.request.SchedulerCommand;
import dev.stardust.scheduler.request.SchedulerResponse;
import dev.stardust.scheduler.rollout.DeployParts;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** A client of the scheduler on the current leader. It submits requests and follows their progress. */
public final class SchedulerClient {
    private static final Duration DECISION_TIMEOUT = Duration.ofSeconds(60);
    private static final RetryPolicy ELECTION = RetryPolicy.everyMs(500).attempts(20);
    private static final Duration FOLLOW_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration FOLLOW_EVERY = Duration.ofMillis(100);
    private static final RetryPolicy UNANSWERED = RetryPolicy.POLL.attempts(5);

    /** How long a client waits for the next leader to resume a stored rollout. */
    private static final RetryPolicy HANDOVER = RetryPolicy.everyMs(500).withinSeconds(45);

    /** A decision, and the id of the host that made it. */
    public record Decision(String host, SchedulerResponse decided) {}

    private final Supplier<Optional<String>> leader;
    private final Hosts hosts;

    /** Null if the client does not notice a leader that goes down. */
    private final StateCache stateCache;

    /** Creates a client whose requests fail as soon as the leader goes down. */
    public SchedulerClient(Supplier<Optional<String>> leader, Hosts hosts, StateCache stateCache) {
        this.stateCache = stateCache;
        this.leader = leader;
        this.hosts = hosts;
    }

    /**
     * Submits a request. The stage completes when a short request is done, or when a long one is accepted. It fails
     * with the reason if the request is refused.
     */
    public CompletionStage<Decision> decide(
            String what, Function<ActorRef<SchedulerResponse>, SchedulerCommand> request) {
        return decide(() -> ask(leader.get().orElse(""), what, request));
    }

    /** Like {@link #decide} with a {@code Deploy}, which may be larger than a message. */
    public CompletionStage<Decision> deploy(String deployment, List<VmEntry> vms, DeployOptions options) {
        var parts = DeployParts.split(deployment, vms, options);
        return decide(() -> send(leader.get().orElse(""), deployment, parts));
    }

    /** Submits a step of a move, and completes when it has started. */
    public CompletionStage<Decision> start(ClusterState state, MoveStep step) {
        return decide(
                "reserving capacity on " + state.hostName(step.target()), replyTo -> MoveRequests.of(step, replyTo));
    }

    private CompletionStage<Decision> send(
            String host, String deployment, List<Function<ActorRef<SchedulerResponse>, SchedulerCommand>> parts) {
        return ask(host, "deploying", parts.get(0)).thenCompose(decision -> {
            if (decision == null || decision.decided().code() != null || parts.size() == 1) {
                return CompletableFuture.completedStage(decision);
            }

            return send(host, deployment, parts.subList(1, parts.size()));
        });
    }

    private static CompletionStage<Decision> decide(Supplier<CompletionStage<Decision>> attempt) {
        return ELECTION.repeatUntil(Objects::nonNull, attempt).thenApply(decision -> {
            if (decision == null) {
                throw new ClusterException(
                        ErrorCode.TIMEOUT,
                        "the cluster has no leader: check that a majority of the voters is running, with 'stardust"
                                + " node ls'");
            }
            SchedulerResponse decided = decision.decided();
            if (decided.code() != null) {
                throw new ClusterException(decided.code(), decided.message());
            }
            return decision;
        });
    }

    /**
     * Retries if the leader has changed. That is safe, because a scheduler that is not the leader rejects a request
     * without acting on it.
     */
    private CompletionStage<Decision> ask(
            String host, String what, Function<ActorRef<SchedulerResponse>, SchedulerCommand> request) {
        return host.isEmpty()
                ? CompletableFuture.completedFuture(null)
                : watching(host, what, hosts.ask(host, Scheduler.NAME, DECISION_TIMEOUT, what, request))
                        .thenApply(decided -> decided.elsewhere() ? null : new Decision(host, decided.unpacked()));
    }

    /** The request is not repeated, because the leader may have acted on it. The failure's cause is a {@link HostGone}. */
    private CompletionStage<SchedulerResponse> watching(
            String host, String what, CompletionStage<SchedulerResponse> response) {
        ClusterState asked = stateCache == null ? null : stateCache.now();
        if (asked == null || !asked.living().contains(host)) { // Regaining its lease would count as a restart.
            return response;
        }
        return HostWatch.watching(stateCache, asked, host, response)
                .exceptionallyCompose(failure -> CompletableFuture.failedStage(
                        Causes.of(failure) instanceof HostGone gone
                                ? new ClusterException(
                                        ErrorCode.TIMEOUT,
                                        "the leader " + asked.hostName(host) + " went down or restarted while " + what
                                                + ": the request may have taken effect. Check the state, then try again",
                                        gone)
                                : failure));
    }

    /** Polls the host that accepted a request until the work has finished. Fails with the reason if the work failed. */
    public CompletionStage<Void> follow(Decision decision, Consumer<RequestProgress> listener) {
        return follow(decision, listener, () -> false);
    }

    /**
     * Like {@link #follow(Decision, Consumer)}, but follows the work to the next leader.
     *
     * @param stored whether the work is stored in the cluster state, so that the next leader will resume it
     */
    public CompletionStage<Void> follow(Decision decision, Consumer<RequestProgress> listener, BooleanSupplier stored) {
        return follow(
                decision,
                listener,
                stored,
                resumes -> resumes
                        ? "the leader went down during the deploy. The next leader will resume the deploy, but has not done so yet: see 'stardust node ls' and 'stardust deployment ls'"
                        : "the leader went down during the deploy: check which VMs are running with 'stardust ps', then deploy again to finish");
    }

    /**
     * Follows work other than a deploy to the next leader.
     *
     * @param lost returns the error for a leader that went down, given whether the work is still stored
     */
    public CompletionStage<Void> follow(
            Decision decision,
            Consumer<RequestProgress> listener,
            BooleanSupplier stored,
            Function<Boolean, String> lost) {
        return follow(decision, listener, stored, lost, 0, HANDOVER.start());
    }

    private CompletionStage<Void> follow(
            Decision decision,
            Consumer<RequestProgress> listener,
            BooleanSupplier stored,
            Function<Boolean, String> lost,
            int unanswered,
            Retry handover) {
        // Limits the polling rate.
        CompletionStage<Void> due = Hosts.later(FOLLOW_EVERY, () -> CompletableFuture.completedStage(null));
        return hosts.<SchedulerCommand, RequestProgress>ask(
                        decision.host(),
                        Scheduler.NAME,
                        FOLLOW_TIMEOUT,
                        "polling the progress of the deploy",
                        told -> new Scheduler.Follow(decision.decided().id(), told))
                .handle((progress, failure) -> {
                    if (failure != null || !progress.known()) {
                        Decision atLeader = new Decision(leader.get().orElse(decision.host()), decision.decided());
                        boolean waits = stored.getAsBoolean();
                        boolean patient = waits ? handover.failed() : failure != null && UNANSWERED.allows(unanswered);
                        // The next leader may have finished the work already, so it is asked at least once.
                        if (patient || !atLeader.equals(decision)) {
                            Decision next = patient && !waits ? decision : atLeader;
                            return Hosts.later(
                                    (waits ? HANDOVER : UNANSWERED).delay(),
                                    () -> follow(next, listener, stored, lost, unanswered + 1, handover));
                        }
                        if (waits) {
                            throw new ClusterException(ErrorCode.TIMEOUT, lost.apply(true));
                        }
                    }
                    if (failure != null || !progress.known()) {
                        throw new ClusterException(ErrorCode.TIMEOUT, lost.apply(false));
                    }
                    if (progress.ended() && progress.code() != null) {
                        throw ClusterException.detailed(progress.code(), progress.message(), progress.detail());
                    }
                    listener.accept(progress);
                    if (progress.ended()) {
                        return CompletableFuture.<Void>completedFuture(null);
                    }
                    return due.thenCompose(now -> follow(decision, listener, stored, lost, 0, HANDOVER.start()));
                })
                .thenCompose(stage -> stage);
    }
}

package dev.stardust.scheduler.actor;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.actor.Scheduler.Decided;
import dev.stardust.scheduler.actor.Scheduler.Progress;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;

/** Tells wishes to the scheduler that leads, wherever it is. */
public final class Leader {
    private static final Duration DECISION_TIMEOUT = Duration.ofSeconds(60);
    private static final int TRIES = 20;
    private static final Duration RETRY = Duration.ofMillis(500);
    private static final Duration FOLLOW_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration FOLLOW_EVERY = Duration.ofMillis(100);
    private static final int UNANSWERED_LIMIT = 5;

    /** How long a follower waits for the next leader to resume stored work. */
    private static final Duration HANDOVER_TIMEOUT = Duration.ofSeconds(45);

    /** A decision, and the host that made it. */
    public record Decision(String host, Decided decided) {}

    private final Supplier<Optional<String>> leader;
    private final Hosts hosts;

    /**
     * Finds the leader anew for each wish.
     *
     * @param leader id of the host that leads as far as this node knows
     */
    public Leader(Supplier<Optional<String>> leader, Hosts hosts) {
        this.leader = leader;
        this.hosts = hosts;
    }

    /**
     * Has something decided; what takes no longer than a request is done, too, when the stage completes. It fails with
     * the reason when it is refused.
     */
    public CompletionStage<Decision> decide(String what, Function<ActorRef<Decided>, Scheduler.Command> wish) {
        return ask(what, wish, TRIES).thenApply(decision -> {
            Decided decided = decision.decided();
            if (decided.code() != null) {
                throw new ClusterException(decided.code(), decided.message());
            }
            return decision;
        });
    }

    /** The leader may change under us: a scheduler that does not lead says so, and nothing has happened. */
    private CompletionStage<Decision> ask(String what, Function<ActorRef<Decided>, Scheduler.Command> wish, int tries) {
        String host = leader.get().orElse("");
        CompletionStage<Decision> asked = host.isEmpty()
                ? CompletableFuture.completedFuture(null)
                : hosts.<Scheduler.Command, Decided>ask(host, Scheduler.NAME, DECISION_TIMEOUT, what, wish)
                        .thenApply(decided -> decided.elsewhere() ? null : new Decision(host, decided));
        return asked.thenCompose(decision -> {
            if (decision != null) {
                return CompletableFuture.completedFuture(decision);
            }
            if (tries <= 1) {
                throw new ClusterException(
                        ErrorCode.TIMEOUT, "the registry has no leader: is a majority of the voters up?");
            }
            return Hosts.later(RETRY, () -> ask(what, wish, tries - 1));
        });
    }

    /** Asks the host that decided it how far it is until it is over; fails with the reason if that was a failure. */
    public CompletionStage<Void> follow(Decision decision, Consumer<Progress> listener) {
        return follow(decision, listener, () -> false);
    }

    /**
     * Like the other, but follows the work to the next leader.
     *
     * @param stored whether the registry holds the work, so that the next leader will resume it
     */
    public CompletionStage<Void> follow(Decision decision, Consumer<Progress> listener, BooleanSupplier stored) {
        return follow(decision, listener, stored, 0, System.nanoTime());
    }

    private CompletionStage<Void> follow(
            Decision decision, Consumer<Progress> listener, BooleanSupplier stored, int unanswered, long answeredNs) {
        // A scheduler of an older version answers at once.
        CompletionStage<Void> due = Hosts.later(FOLLOW_EVERY, () -> CompletableFuture.completedStage(null));
        return hosts.<Scheduler.Command, Progress>ask(
                        decision.host(),
                        Scheduler.NAME,
                        FOLLOW_TIMEOUT,
                        "asking how far the deployment is",
                        told -> new Scheduler.Follow(decision.decided().id(), told))
                .handle((progress, failure) -> {
                    if (failure != null || !progress.known()) {
                        Decision atLeader = new Decision(leader.get().orElse(decision.host()), decision.decided());
                        boolean waits = stored.getAsBoolean();
                        boolean patient = waits
                                ? System.nanoTime() - answeredNs < HANDOVER_TIMEOUT.toNanos()
                                : failure != null && unanswered < UNANSWERED_LIMIT;
                        // The next leader may have finished the work already, so it is asked at least once.
                        if (patient || !atLeader.equals(decision)) {
                            Decision next = patient && !waits ? decision : atLeader;
                            return Hosts.later(
                                    waits ? RETRY : FOLLOW_EVERY,
                                    () -> follow(next, listener, stored, unanswered + 1, answeredNs));
                        }
                        if (waits) {
                            throw new ClusterException(
                                    ErrorCode.TIMEOUT,
                                    "the leader is gone, and no other has resumed the deployment yet."
                                            + " The next leader will: see 'stardust node ls' and 'stardust deployment ls'");
                        }
                    }
                    if (failure != null || !progress.known()) {
                        throw new ClusterException(
                                ErrorCode.TIMEOUT,
                                "the node that led the deployment is gone: 'stardust ps' shows what runs; deploy again for"
                                        + " the rest");
                    }
                    if (progress.ended() && progress.code() != null) {
                        throw new ClusterException(progress.code(), progress.message());
                    }
                    listener.accept(progress);
                    if (progress.ended()) {
                        return CompletableFuture.<Void>completedFuture(null);
                    }
                    return due.thenCompose(now -> follow(decision, listener, stored, 0, System.nanoTime()));
                })
                .thenCompose(stage -> stage);
    }
}

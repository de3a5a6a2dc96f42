package dev.stardust.scheduler.actor;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.RegistryException;
import dev.stardust.scheduler.move.MoveStep;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.VmEntry;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.javadsl.AskPattern;

/** Submits the steps of the leader's own moves to its scheduler. See {@link Relocate} for {@code resize}. */
record MoveRequests(
        ActorRef<Scheduler.Command> scheduler,
        ActorSystem<?> system,
        EventLog events,
        Function<VmEntry, CompletionStage<VmEntry>> resize) {
    private static final Duration TIMEOUT = Duration.ofMillis(MoveEntry.RESERVATION_TTL_MS);

    /** Returns the request that starts a transfer. */
    static SchedulerRequest of(MoveStep step, ActorRef<Scheduler.Decided> replyTo) {
        if (step instanceof MoveStep.Live live) {
            Move move = new Move(live.attempt(), live.why(), live.terms(), replyTo);
            return live.automatic() ? new RebalanceMove(move) : move;
        }
        if (step instanceof MoveStep.Offline offline) {
            return new MoveOffline(offline.move(), offline.restarts(), offline.terms(), replyTo);
        }
        throw new IllegalArgumentException("only the leader can start " + step);
    }

    CompletionStage<?> submit(MoveStep step) {
        if (step instanceof MoveStep.BySnapshot snapshot) { // It responds only when it has ended.
            scheduler.tell(new Relocate(snapshot.attempt(), events, resize, system.ignoreRef()));
            return CompletableFuture.completedStage(null);
        }
        return AskPattern.<Scheduler.Command, Scheduler.Decided>ask(
                        scheduler, replyTo -> of(step, replyTo), TIMEOUT, system.scheduler())
                .thenAccept(decided -> {
                    if (decided.elsewhere()) {
                        throw new RegistryException(decided.message());
                    }
                    if (decided.code() != null) {
                        throw new ClusterException(decided.code(), decided.message());
                    }
                });
    }
}

package dev.stardust.cluster.event;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/**
 * The actor, at {@code /user/event-watch}, that lets other hosts wait for this host's next event instead of polling.
 */
public final class EventWatch {
    public static final String NAME = "event-watch";

    private EventWatch() {}

    /**
     * Waits until the newest event is not the one of that number.
     *
     * @param waitMs the time after which the response comes anyway, which shows that this host is alive
     */
    public record Await(long number, long waitMs, ActorRef<Latest> replyTo) implements ClusterMessage {}

    /** The number of the newest event. */
    public record Latest(long number) implements ClusterMessage {}

    public static Behavior<Await> create(EventLog log) {
        return Behaviors.receiveMessage(await -> {
            // Unlike a copy, anyOf leaves nothing behind in a future that never completes.
            var unused = CompletableFuture.anyOf(
                            log.changeFrom(await.number()), Background.shared().delay(NAME, await.waitMs()))
                    .thenRun(() -> await.replyTo().tell(new Latest(log.last())));
            return Behaviors.same();
        });
    }
}

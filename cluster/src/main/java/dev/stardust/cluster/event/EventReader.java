package dev.stardust.cluster.event;

import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** The actor, at {@code /user/events}, that serves this host's event log to other hosts. */
public final class EventReader {
    /** The actor's name. */
    public static final String NAME = "events";

    /** The number of events that fit in one message. */
    public static final int PAGE = 100;

    private EventReader() {}

    /**
     * Requests a page of events.
     *
     * @param after the number of the last event already seen; negative for the newest page
     * @param name return only events about this name; empty for all
     */
    public record Read(long after, String name, ActorRef<Page> replyTo) implements ClusterMessage {}

    /**
     * A page of events.
     *
     * @param upTo the value of {@code after} for the next request
     */
    public record Page(List<ClusterEvent> events, long upTo) implements ClusterMessage {}

    /** Creates the actor. */
    public static Behavior<Read> create(EventLog log) {
        return Behaviors.receiveMessage(read -> {
            read.replyTo().tell(page(log, read.after(), read.name()));
            return Behaviors.same();
        });
    }

    static Page page(EventLog log, long after, String name) {
        long last = log.last();
        List<ClusterEvent> all = log.after(after).stream()
                .filter(event -> event.number() <= last
                        && (name.isEmpty() || event.name().equals(name)))
                .toList();
        if (after < 0 || all.size() <= PAGE) {
            return new Page(List.copyOf(all.subList(Math.max(0, all.size() - PAGE), all.size())), last);
        }
        return new Page(List.copyOf(all.subList(0, PAGE)), all.get(PAGE - 1).number());
    }
}

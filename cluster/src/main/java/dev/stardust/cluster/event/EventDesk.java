package dev.stardust.cluster.event;

import dev.stardust.cluster.protocol.ClusterMessage;
import java.util.List;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;

/** Tells other hosts of this one's events. Known as {@code /user/events}. */
public final class EventDesk {
    /** The name under which a node spawns it. */
    public static final String NAME = "events";

    /** So many fit a message. */
    public static final int PAGE = 100;

    private EventDesk() {}

    /**
     * What has happened?
     *
     * @param after number of the last that is known; negative for the newest
     * @param name of what alone, or empty
     */
    public record Read(long after, String name, ActorRef<Page> replyTo) implements ClusterMessage {}

    /**
     * That.
     *
     * @param upTo what to ask after next
     */
    public record Page(List<Happening> events, long upTo) implements ClusterMessage {}

    /** A desk. */
    public static Behavior<Read> create(EventLog log) {
        return Behaviors.receiveMessage(read -> {
            read.replyTo().tell(page(log, read.after(), read.name()));
            return Behaviors.same();
        });
    }

    static Page page(EventLog log, long after, String name) {
        long last = log.last();
        List<Happening> all = log.after(after).stream()
                .filter(event -> event.number() <= last
                        && (name.isEmpty() || event.name().equals(name)))
                .toList();
        if (after < 0 || all.size() <= PAGE) {
            return new Page(List.copyOf(all.subList(Math.max(0, all.size() - PAGE), all.size())), last);
        }
        return new Page(List.copyOf(all.subList(0, PAGE)), all.get(PAGE - 1).number());
    }
}

package dev.stardust.ops.resource;

import java.util.List;
import java.util.Map;

/**
 * The messages of one client's stream of cluster events, which the API sends as server-sent events. Not thread-safe.
 */
public interface EventStream {
    /** The media type of server-sent events. */
    String TYPE = "text/event-stream";

    /** The request header in which a reconnecting client sends its cursor. */
    String LAST_ID = "Last-Event-ID";

    /** The SSE event name for each type of data. */
    Map<Class<?>, String> NAMES = Map.of(Upkeep.Event.class, "message", Gap.class, "gap", Status.class, "status");

    /** Waits for the next messages. An idle stream returns a {@link Status} every few seconds. */
    List<Message> next() throws InterruptedException;

    /**
     * One message of the stream.
     *
     * @param cursor resumes the stream after this message, on any node
     * @param data an instance of one of the types in {@link #NAMES}
     */
    record Message(String cursor, Object data) {}

    /**
     * Reports events of a host that can no longer be delivered.
     *
     * @param missed the number of events, or missing if it is unknown
     */
    record Gap(String host, @OneOf({"expired", "truncated", "removed"}) String reason, Long missed) {}

    /**
     * The state of the stream.
     *
     * @param silent the hosts that do not respond; their events follow when they respond again
     */
    record Status(List<String> silent) {}
}

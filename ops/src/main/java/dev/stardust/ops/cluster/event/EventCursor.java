package dev.stardust.ops.cluster.event;

import dev.stardust.cluster.event.ClusterEvent;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A client's position in the event log of each host, written as {@code HOST:NUMBER[:TIME],...}. */
final class EventCursor {
    private static final String OLDEST = "all";
    private static final Pattern PART = Pattern.compile("([a-z0-9-]{1,60}):([0-9]{1,18})(?::([0-9]{1,18}))?");

    private EventCursor() {}

    /**
     * The last event that a client has seen of one host.
     *
     * @param number its number, or 0 if there is no such event or only its time is known
     * @param atMs its time, or 0. A host that crashes can lose its newest events and reuse their numbers, which the
     *     time reveals.
     */
    record Position(long number, long atMs) {
        static final Position START = new Position(0, 0);

        static Position of(ClusterEvent event) {
            return new Position(event.number(), event.atMs());
        }
    }

    /** Returns a modifiable map of the positions by host id. A null cursor has none. */
    static Map<String, Position> parse(String cursor) {
        Map<String, Position> positions = new TreeMap<>();
        if (cursor == null || cursor.isEmpty() || cursor.equals(OLDEST)) {
            return positions;
        }
        for (String text : cursor.split(",", -1)) {
            Matcher part = PART.matcher(text);
            if (!part.matches()) {
                throw new ClusterException(
                        ErrorCode.USAGE,
                        "the value of 'after' or Last-Event-ID must be 'all' or the cursor from an earlier response");
            }
            long atMs = part.group(3) == null ? 0 : Long.parseLong(part.group(3));
            positions.put(part.group(1), new Position(Long.parseLong(part.group(2)), atMs));
        }
        return positions;
    }

    static String format(Map<String, Position> positions) {
        StringJoiner cursor = new StringJoiner(",").setEmptyValue(OLDEST);
        positions.forEach((host, at) -> cursor.add(host + ":" + at.number() + (at.atMs() == 0 ? "" : ":" + at.atMs())));
        return cursor.toString();
    }
}

package dev.stardust.ops.cluster.event;

import dev.stardust.cluster.event.ClusterEvent;
import dev.stardust.cluster.event.EventReader;
import dev.stardust.cluster.event.EventReader.Page;
import dev.stardust.ops.cluster.event.EventCursor.Position;
import dev.stardust.ops.resource.EventStream;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.net.ssl.SSLEngineResult.Status;
import org.apache.ratis.protocol.Message;

/**
 * Follows the event logs of all hosts for one client. The cursor is its only lasting state, so any node can resume the
 * stream. It reads one page of each log at a time, and only when the client is ready for more.
 */
final class EventFollower implements EventStream {
    static final long POLL_MS = 200;

    /** Requests the newest page of a log. */
    static final long NEWEST = -1;

    private static final long STATUS_INTERVAL_NS = TimeUnit.SECONDS.toNanos(5);

    /** The event logs of a cluster, by host id. */
    interface Logs {
        Set<String> hosts();

        String hostName(String host);

        boolean isRemoved(String host);

        /** Reads the page after an event number. The result is null if the host does not respond. */
        CompletableFuture<Page> read(String host, long after);
    }

    /** A host's next position, with the event or gap that the client receives for it, or null. */
    private record Step(String host, Position to, Object data) {}

    private final Logs logs;
    private final String name;
    private final Map<String, Position> positions;
    private boolean skipHistory;
    private boolean behind = true;
    private Status lastStatus;
    private long lastStatusNs;

    /**
     * Creates a stream that has read nothing yet.
     *
     * @param name selects the events of one object; empty for all
     * @param cursor null to start with the next new event
     */
    EventFollower(Logs logs, String name, String cursor) {
        this.logs = logs;
        this.name = name;
        positions = EventCursor.parse(cursor);
        skipHistory = cursor == null;
    }

    @Override
    public List<Message> next() throws InterruptedException {
        while (true) {
            Thread.sleep(behind ? 0 : POLL_MS);
            List<Message> messages = poll();
            if (!messages.isEmpty()) {
                return messages;
            }
        }
    }

    /** Reads each log once. */
    List<Message> poll() {
        long nowMs = System.currentTimeMillis();
        Map<String, CompletableFuture<Page>> pages = new TreeMap<>();
        for (String host : logs.hosts()) {
            // The page starts with the last seen event, which proves that the log still has it.
            pages.put(
                    host,
                    logs.read(
                            host,
                            skipHistory ? NEWEST : Math.max(0, position(host).number() - 1)));
        }
        List<String> silent = new ArrayList<>();
        List<Deque<Step>> steps = new ArrayList<>();
        behind = false;
        pages.forEach((host, response) -> {
            Page page = response.join();
            if (page == null) {
                silent.add(logs.hostName(host));
            }
            if (skipHistory) {
                positions.put(host, page == null ? new Position(0, nowMs) : lastUntil(page, Long.MAX_VALUE));
            } else if (page != null) {
                steps.add(steps(host, page));
            }
        });
        skipHistory = false;
        List<Message> messages = merge(steps);
        for (String host : List.copyOf(positions.keySet())) {
            // A host that is merely unknown may have just joined, so its position is kept.
            if (!pages.containsKey(host) && logs.isRemoved(host)) {
                positions.remove(host);
                messages.add(message(new Gap(logs.hostName(host), "removed", null)));
            }
        }
        Status status = new Status(silent);
        if (!status.equals(lastStatus) || System.nanoTime() - lastStatusNs >= STATUS_INTERVAL_NS) {
            lastStatus = status;
            lastStatusNs = System.nanoTime();
            messages.add(message(status));
        }
        return messages;
    }

    private Deque<Step> steps(String host, Page page) {
        Position at = position(host);
        String hostName = logs.hostName(host);
        Deque<Step> steps = new ArrayDeque<>();
        if (at.number() == 0 && at.atMs() != 0) {
            steps.add(new Step(host, seek(host, page, at), null));
            return steps;
        }
        if (isTruncated(page, at)) {
            Position resume = new Position(0, at.atMs());
            steps.add(new Step(host, resume, new Gap(hostName, "truncated", null)));
            return steps;
        }
        long last = at.number();
        for (ClusterEvent event : page.events()) {
            if (event.number() > last + 1) {
                Gap gap = new Gap(hostName, "expired", event.number() - last - 1);
                steps.add(new Step(host, new Position(event.number() - 1, 0), gap));
            }
            if (event.number() > last) {
                boolean selected = name.isEmpty() || name.equals(event.name());
                steps.add(new Step(host, Position.of(event), selected ? EventService.describe(event, hostName) : null));
                last = event.number();
            }
        }
        behind |= page.events().size() == EventReader.PAGE;
        return steps;
    }

    private static boolean isTruncated(Page page, Position at) {
        if (page.events().isEmpty()) {
            return at.number() > 0;
        }
        ClusterEvent first = page.events().get(0);
        return first.number() == at.number() && at.atMs() != 0 && first.atMs() != at.atMs();
    }

    /** Finds the last event up to the time of {@code at}. Returns {@code at} if the host stops responding. */
    private Position seek(String host, Page oldest, Position at) {
        Position found = Position.START;
        for (Page page = oldest;
                page != null;
                page = logs.read(host, found.number()).join()) {
            Position last = lastUntil(page, at.atMs());
            if (last.number() <= found.number()) {
                return found;
            }
            found = last;
        }
        return at;
    }

    private static Position lastUntil(Page page, long atMs) {
        return page.events().stream()
                .takeWhile(event -> event.atMs() <= atMs)
                .map(Position::of)
                .reduce(Position.START, (earlier, later) -> later);
    }

    /** Merges by time, but keeps each host's order even if its clock was set back, because the cursor relies on it. */
    private List<Message> merge(List<Deque<Step>> hosts) {
        PriorityQueue<Deque<Step>> queue = new PriorityQueue<>(
                Comparator.comparingLong(steps -> steps.getFirst().to().atMs()));
        hosts.stream().filter(steps -> !steps.isEmpty()).forEach(queue::add);
        List<Message> messages = new ArrayList<>();
        while (!queue.isEmpty()) {
            if (messages.size() == EventReader.PAGE) {
                behind = true; // Bounds the memory of a stream: each message has a cursor with all hosts.
                break;
            }
            Deque<Step> steps = queue.remove();
            Step step = steps.removeFirst();
            positions.put(step.host(), step.to());
            if (step.data() != null) {
                messages.add(message(step.data()));
            }
            if (!steps.isEmpty()) {
                queue.add(steps);
            }
        }
        return messages;
    }

    private Position position(String host) {
        return positions.getOrDefault(host, Position.START);
    }

    private Message message(Object data) {
        return new Message(EventCursor.format(positions), data);
    }
}

package dev.stardust.ops.cli.docker.state;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.Exchange;
import dev.stardust.ops.cli.docker.http.Filters;
import dev.stardust.ops.cli.docker.http.Json;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** Keeps the latest events of the gateway, and serves {@code GET /events}. Thread-safe. */
public final class Events {
    private static final int KEPT = 5_000;
    private static final long CHECK_MS = 250;

    private record Event(
            long number, Instant time, String type, String action, String id, Map<String, String> attributes) {}

    private final Deque<Event> latest = new ArrayDeque<>();
    private long count;

    /** Records an event, whose type is {@code container}, {@code image}, {@code network} or {@code volume}. */
    public synchronized void publish(String type, String action, String id, Map<String, String> attributes) {
        latest.add(new Event(++count, Instant.now(), type, action, id, attributes));
        if (latest.size() > KEPT) {
            latest.remove();
        }
        notifyAll();
    }

    public void serve(Exchange exchange) throws IOException {
        Filters filters = exchange.filters("type", "event", "label", "container", "image", "network", "volume");
        Optional<Instant> since = exchange.time("since");
        Instant until = exchange.time("until").orElse(Instant.MAX);
        // As in Docker, any limit replays the kept events, also "--since 0".
        long seen = (exchange.query("since") + exchange.query("until")).isEmpty() ? count() : 0;
        OutputStream out = exchange.stream("application/json");
        for (boolean last = false; !last; ) {
            last = Instant.now().isAfter(until) || exchange.isAbandoned();
            for (Event event : after(seen, last ? 1 : CHECK_MS)) {
                seen = event.number();
                if (!event.time().isBefore(since.orElse(Instant.MIN))
                        && !event.time().isAfter(until)
                        && matches(event, filters)) {
                    Exchange.line(out, json(event));
                    out.flush();
                }
            }
        }
    }

    private synchronized long count() {
        return count;
    }

    @SuppressWarnings("WaitNotInLoop") // The caller repeats an empty result.
    private synchronized List<Event> after(long seen, long waitMs) throws IOException {
        try {
            if (count == seen) {
                wait(waitMs);
            }
        } catch (InterruptedException e) {
            throw new InterruptedIOException("the gateway is stopping");
        }
        return count == seen
                ? List.of()
                : latest.stream().filter(event -> event.number() > seen).toList();
    }

    private static boolean matches(Event event, Filters filters) {
        Predicate<String> isSubject = name ->
                event.id().startsWith(name) || name.equals(event.attributes().get("name"));
        return filters.accepts("type", event.type()::equals)
                && filters.accepts(
                        "event",
                        name -> name.equals(event.action()) || event.action().startsWith(name + ":"))
                && filters.acceptsLabels(event.attributes())
                && filters.accepts(
                        "image",
                        isSubject.or(name -> name.equals(event.attributes().get("image"))))
                && Stream.of("container", "network", "volume")
                        .allMatch(type -> filters.accepts(
                                type, isSubject.and(name -> event.type().equals(type))));
    }

    private static ObjectNode json(Event event) {
        ObjectNode json = Json.object()
                .put("Type", event.type())
                .put("Action", event.action())
                .put("scope", "local")
                .put("time", event.time().getEpochSecond())
                .put("timeNano", Duration.between(Instant.EPOCH, event.time()).toNanos());
        json.putObject("Actor").put("ID", event.id()).set("Attributes", Json.of(event.attributes()));
        if (event.type().equals("container")) {
            json.put("status", event.action())
                    .put("id", event.id())
                    .put("from", event.attributes().get("image"));
        }
        return json;
    }
}

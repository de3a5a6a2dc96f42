package dev.stardust.ops.cluster.event;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.event.ClusterEvent;
import dev.stardust.cluster.event.EventReader;
import dev.stardust.ops.resource.EventStream.Gap;
import dev.stardust.ops.resource.EventStream.Message;
import dev.stardust.ops.resource.EventStream.Status;
import dev.stardust.ops.resource.Upkeep;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EventFollowerTest {
    private final Map<String, List<ClusterEvent>> hosts =
            new TreeMap<>(Map.of("a", new ArrayList<>(), "b", new ArrayList<>()));
    private final Set<String> silent = new HashSet<>();
    private final Set<String> removed = new HashSet<>();
    private String cursor = "all";

    private final EventFollower.Logs logs = new EventFollower.Logs() {
        @Override
        public Set<String> hosts() {
            return hosts.keySet();
        }

        @Override
        public String hostName(String host) {
            return host;
        }

        @Override
        public boolean isRemoved(String host) {
            return removed.contains(host);
        }

        @Override
        public CompletableFuture<EventReader.Page> read(String host, long after) {
            List<ClusterEvent> log = hosts.get(host);
            List<ClusterEvent> page = log.stream()
                    .skip(after < 0 ? Math.max(0, log.size() - EventReader.PAGE) : 0)
                    .filter(event -> event.number() > after)
                    .limit(EventReader.PAGE)
                    .toList();
            return CompletableFuture.completedFuture(
                    silent.contains(host) ? null : new EventReader.Page(page, last(page.isEmpty() ? log : page)));
        }
    };

    private static long last(List<ClusterEvent> log) {
        return log.isEmpty() ? 0 : log.get(log.size() - 1).number();
    }

    private void add(String host, long atMs, String name) {
        hosts.get(host).add(new ClusterEvent(last(hosts.get(host)) + 1, atMs, "vm", name, "", "", null, null));
    }

    /** Returns the pending gaps and event names. Reconnects after every one, so each cursor is tested. */
    private List<Object> resume(String name) {
        List<Object> seen = new ArrayList<>();
        while (seen.size() < 1_000) {
            Optional<Message> next = Stream.generate(new EventFollower(logs, name, cursor)::poll)
                    .limit(10)
                    .flatMap(List::stream)
                    .filter(message -> !(message.data() instanceof Status))
                    .findFirst();
            if (next.isEmpty()) {
                break;
            }
            cursor = next.get().cursor();
            seen.add(
                    next.get().data() instanceof Upkeep.Event event
                            ? event.name()
                            : next.get().data());
        }
        return seen;
    }

    @Test
    void resumesAfterEachEventEvenIfClocksJump() {
        Random clock = new Random(1);
        IntStream.range(0, 250)
                .forEach(i -> hosts.keySet().forEach(host -> add(host, 1 + clock.nextInt(50), host + i)));
        List<Object> seen = resume("");
        assertEquals(500, seen.size());
        hosts.forEach((host, log) -> assertEquals(
                log.stream().map(ClusterEvent::name).toList(),
                seen.stream().filter(name -> name.toString().startsWith(host)).toList()));
        cursor = "all";
        assertEquals(List.of("b249"), resume("b249"));
    }

    @Test
    void reportsExpiredEventsOnce() {
        IntStream.rangeClosed(1, 6).forEach(i -> add("a", i, "e" + i));
        hosts.get("a").subList(0, 5).clear();
        cursor = "a:2:2";
        assertEquals(List.of(new Gap("a", "expired", 3L), "e6"), resume(""));
        cursor = "a:5:5";
        assertEquals(List.of("e6"), resume(""));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 3, 5})
    void deliversEventsWhoseNumbersACrashedHostReused(int added) {
        IntStream.rangeClosed(1, 147).forEach(i -> add("a", i, "old"));
        cursor = "a:150:150";
        List<Object> expected = new ArrayList<>(List.of(new Gap("a", "truncated", null)));
        for (int i = 0; i < added; i++) {
            add("a", 200 + i, "new" + i);
            expected.add("new" + i);
        }
        assertEquals(expected, resume(""));
    }

    @Test
    void aNewStreamSkipsHistoryAndCatchesUpWithSilentAndNewHosts() {
        add("a", 1, "old");
        add("b", 1, "old");
        silent.add("b");
        Message first = new EventFollower(logs, "", null).poll().get(0);
        assertEquals(new Status(List.of("b")), first.data());
        cursor = first.cursor();
        add("a", 2, "new");
        add("b", System.currentTimeMillis() + 60_000, "late");
        hosts.put("c", new ArrayList<>());
        add("c", 3, "joined");
        assertEquals(List.of("new", "joined"), resume(""));
        silent.clear();
        assertEquals(List.of("late"), resume(""));
    }

    @Test
    void keepsThePositionOfAnUnknownHostUntilItIsRemoved() {
        cursor = "c:7";
        add("a", 9, "one");
        assertEquals(List.of("one"), resume(""));
        assertEquals("a:1:9,c:7", cursor);
        removed.add("c");
        assertEquals(List.of(new Gap("c", "removed", null)), resume(""));
        assertEquals("a:1:9", cursor);
    }
}

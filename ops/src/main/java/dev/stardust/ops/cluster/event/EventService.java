package dev.stardust.ops.cluster.event;

import dev.stardust.cluster.event.ClusterEvent;
import dev.stardust.cluster.event.EventReader;
import dev.stardust.ops.resource.EventStream;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.upgrade.OldValues;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Merges the event logs of all live hosts in time order. */
public record EventService(Supplier<StateCache> stateCache, HostEventLogs logs) {
    /**
     * Opens a stream of events.
     *
     * @param cursor null to start with the next new event
     */
    public CompletionStage<EventStream> stream(String name, String cursor) {
        EventStream stream = new EventFollower(logs, name, cursor);
        return stateCache.get().shown().thenApply(state -> stream);
    }

    /**
     * Returns one page of events.
     *
     * @param cursor the number of the last seen event of each host; null for the latest events
     */
    public CompletionStage<Upkeep.Events> events(String name, String cursor) {
        StateCache stateCache = this.stateCache.get();
        ClusterState state = stateCache.now();
        Map<String, EventCursor.Position> known = EventCursor.parse(cursor);
        Map<String, CompletableFuture<EventReader.Page>> pages = new TreeMap<>();
        for (String host : state.hosts().keySet()) {
            long after = cursor == null
                    ? -1
                    : known.getOrDefault(host, EventCursor.Position.START).number();
            pages.put(host, logs.fetch(host, after, name));
        }
        return CompletableFuture.allOf(pages.values().toArray(CompletableFuture[]::new))
                .thenCompose(done -> stateCache.shown())
                .thenApply(latest -> {
                    List<Upkeep.Event> events = new ArrayList<>();
                    Set<Upkeep.Event> vmRequests = new HashSet<>();
                    List<String> silent = new ArrayList<>();
                    boolean more = false;
                    for (String host : pages.keySet()) {
                        EventReader.Page page = pages.get(host).join();
                        if (page == null) {
                            silent.add(state.hostName(host));
                            continue;
                        }
                        known.put(host, new EventCursor.Position(page.upTo(), 0));
                        more |= cursor != null && page.events().size() == EventReader.PAGE;
                        for (ClusterEvent event : page.events()) {
                            Upkeep.Event described = describe(event, state.hostName(host));
                            events.add(described);
                            if (event.aboutVm() == null
                                    ? OldValues.isVmRequest(event.kind(), event.name(), event.text())
                                    : event.aboutVm()) {
                                vmRequests.add(described);
                            }
                        }
                    }
                    events.sort(Comparator.comparing(event -> Instant.parse(event.time())));
                    return new Upkeep.Events(
                            markEarlierVms(events, vmRequests, latest), EventCursor.format(known), more, silent);
                });
    }

    /**
     * Marks the events of removed VMs whose names are in use again. A request without an id, such as the request that
     * creates a VM, belongs to the same VM as the next event with that name.
     */
    static List<Upkeep.Event> markEarlierVms(
            List<Upkeep.Event> oldestFirst, Set<Upkeep.Event> vmRequests, ClusterState state) {
        List<Upkeep.Event> marked = new ArrayList<>(oldestFirst);
        Map<String, Boolean> earlier = new HashMap<>();
        for (int i = marked.size() - 1; i >= 0; i--) {
            Upkeep.Event event = marked.get(i);
            String name = event.name();
            if (event.kind().equals("vm") || event.vmId() != null) {
                earlier.put(name, state.vms().containsKey(name) && !Objects.equals(event.vmId(), state.idOf(name)));
            } else if (!vmRequests.contains(event)) {
                continue;
            }
            if (earlier.getOrDefault(name, false)) {
                marked.set(
                        i,
                        new Upkeep.Event(
                                event.time(),
                                event.host(),
                                event.kind(),
                                name,
                                event.text(),
                                event.by(),
                                event.vmId(),
                                true));
            }
        }
        return marked;
    }

    static Upkeep.Event describe(ClusterEvent event, String hostName) {
        return new Upkeep.Event(
                Instant.ofEpochMilli(event.atMs()).toString(),
                hostName,
                event.kind(),
                event.name(),
                event.text(),
                event.by(),
                event.vmId(),
                null);
    }
}

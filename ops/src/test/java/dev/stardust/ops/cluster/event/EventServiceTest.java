package dev.stardust.ops.cluster.event;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.ops.resource.Upkeep.Event;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.upgrade.OldValues;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

final class EventServiceTest {
    private static final List<Event> EVENTS = List.of(
            event("vm", "running before the upgrade", null),
            event("request", "run VM web", null),
            event("request", "remove image web", null),
            event("vm", "running", "old"),
            event("request", "remove VM web", "old"),
            event("request", "run VM web", null),
            event("vm", "starting", "new"),
            event("vm", "gone from a host that was down", "old"),
            event("request", "stop VM web", "new"));

    private static Event event(String kind, String text, String vmId) {
        return new Event("", "host", kind, "web", text, "", vmId, null);
    }

    private static List<Integer> marked(ClusterState state) {
        Set<Event> vmRequests = EVENTS.stream()
                .filter(event -> OldValues.isVmRequest(event.kind(), event.name(), event.text()))
                .collect(Collectors.toSet());
        List<Event> all = EventService.markEarlierVms(EVENTS, vmRequests, state);
        return IntStream.range(0, all.size())
                .filter(i -> all.get(i).earlierVm() != null)
                .boxed()
                .toList();
    }

    @Test
    void eventsOfEarlierVmsAreMarkedOnceTheNameIsReused() {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name("web")
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .hypervisor(Hypervisor.AUTO)
                .build();
        Op put = Kind.VMS.put("web", VmEntry.builder().spec(spec.withId("new")).build());
        ClusterState state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("t", List.of(), List.of(put))).state());

        assertEquals(List.of(0, 1, 3, 4, 7), marked(state));
        assertEquals(List.of(), marked(ClusterState.EMPTY));
    }
}

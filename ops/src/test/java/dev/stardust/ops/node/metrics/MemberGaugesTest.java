package dev.stardust.ops.node.metrics;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MirrorEntry;
import dev.stardust.vm.state.MirrorEntry.Copy;
import dev.stardust.vm.state.MirrorEntry.State;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class MemberGaugesTest {
    private static MirrorEntry mirror(State standby) {
        return MirrorEntry.of(0, 1, "1", "a")
                .startingWith(2, List.of(new Copy("1", "a", State.IN_SYNC), new Copy("2", "b", standby)));
    }

    @Test
    void aStandbyThatIsStaleOrBlocksFlushesDegradesItsDisk() {
        ClusterState state = ClusterState.EMPTY.with(List.of(
                Kind.MIRRORS.put("fine", mirror(State.IN_SYNC)),
                Kind.MIRRORS.put("new", mirror(State.NEW)),
                Kind.MIRRORS.put("stale", mirror(State.STALE)),
                Kind.MIRRORS.put("blocked", mirror(State.IN_SYNC).withStalled(List.of("b")))));
        for (String host : List.of("a", "b")) {
            HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
            state = state.with(List.of(
                    Kind.HOSTS.put(host, new HostEntry(host, address, 1024, 2, null, false, HostEntry.LEVEL)),
                    Kind.ALIVE.put(host, "boot")));
        }
        Samples out = new Samples();

        MemberGauges.replicatedDisks(state, out);

        assertEquals(
                Map.of("healthy", 1.0, "syncing", 1.0, "degraded", 2.0, "single", 0.0, "unavailable", 0.0),
                out.all().stream()
                        .collect(Collectors.toMap(sample -> sample.labels().get(1), Samples.Sample::value)));
    }
}

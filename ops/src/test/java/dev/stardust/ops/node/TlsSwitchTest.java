package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import java.util.List;
import org.junit.jupiter.api.Test;

class TlsSwitchTest {
    @Test
    void onlyTheHostThatHasStartedASwitchContinuesIt() {
        HostEntry host =
                new HostEntry("one", HostAddress.ofPortBase("127.0.0.1", 7700), 1024, 2, null, false, HostEntry.LEVEL);
        List<Op> entries = List.of(Kind.HOSTS.put("first", host), Kind.SETTINGS.put(Kind.SECURED_BY, "first"));
        ClusterState state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("switch", List.of(), entries)).state());

        TlsSwitch.requireNotBegun(state, "first");
        String why = assertThrows(ClusterException.class, () -> TlsSwitch.requireNotBegun(state, "second"))
                .getMessage();
        assertTrue(why.contains("the switch to TLS was started on host one"), why);
    }
}

package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import org.junit.jupiter.api.Test;

class TlsSwitchTest {
    @Test
    void onlyTheHostThatHasStartedASwitchContinuesIt() {
        HostEntry host =
                new HostEntry("one", HostAddress.ofPortBase("127.0.0.1", 7700), 1024, 2, null, false, HostEntry.LEVEL);
        List<Op> entries = List.of(Kind.HOSTS.put("first", host), Kind.SETTINGS.put(Kind.SECURED_BY, "first"));
        Picture picture = Picture.of(RegistryState.EMPTY
                .apply(1, 1, new Txn("switch", List.of(), entries))
                .state());

        TlsSwitch.requireNotBegun(picture, "first");
        String why = assertThrows(ClusterException.class, () -> TlsSwitch.requireNotBegun(picture, "second"))
                .getMessage();
        assertTrue(why.contains("the switch to TLS was started on host one"), why);
    }
}

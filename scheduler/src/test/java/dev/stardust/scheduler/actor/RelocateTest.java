package dev.stardust.scheduler.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.migration.core.Attempt;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import java.util.List;
import org.junit.jupiter.api.Test;

final class RelocateTest {
    @Test
    void aVmIsBookedOnlyWhileItsHostIsDrained() {
        ResolvedSpec spec = new ResolvedSpec(
                "web", 64, Cpus.ONE, Boot.TEST_GUEST, List.of(), List.of(), Extras.NONE, null, null, null, false, "");
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        List<Op> ops = List.of(
                Kind.HOSTS.put(
                        "target", new HostEntry("target", address, 1024, 2, null, false, 2, true, HostEntry.LEVEL)),
                Kind.ALIVE.put("target", "boot"),
                Kind.DRAINS.put("source", new DrainEntry(0L)),
                Kind.VMS.put("web", new VmEntry(spec, "", "", null, null)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1)));
        RegistryState state =
                RegistryState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state();
        Relocate relocate = new Relocate(new Attempt("a", "web", "source", "target", 1), EventLog.inMemory(), null);
        Picture drained = Picture.of(state);
        assertTrue(relocate.plan(drained).change().when().contains(drained.unchanged(Kind.DRAINS, "source")));

        Picture ready = Picture.of(state.apply(1, 2, new Txn("ready", List.of(), List.of(Kind.DRAINS.delete("source"))))
                .state());
        assertEquals(
                "the host of VM web is no longer drained",
                assertThrows(ClusterException.class, () -> relocate.plan(ready)).getMessage());
    }
}

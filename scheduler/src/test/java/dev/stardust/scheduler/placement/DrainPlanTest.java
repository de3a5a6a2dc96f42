package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.scheduler.placement.DrainPlan.Fate;
import dev.stardust.vm.actor.VmView;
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
import dev.stardust.vm.spec.Rules;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class DrainPlanTest {
    private static Fate fateOfStoppedVm(boolean toRun, Rules.Origin from, int targetMib) {
        ResolvedSpec spec = new ResolvedSpec(
                "web", 64, Cpus.ONE, Boot.TEST_GUEST, List.of(), List.of(), Extras.NONE, null, null, null, false, "");
        Rules rules = new Rules(Rules.Restart.ALWAYS, 0, from, false, 0, Map.of(), Map.of(), null, false);
        List<Op> ops = List.of(
                host("source", 1024),
                Kind.ALIVE.put("source", "boot"),
                Kind.DRAINS.put("source", new DrainEntry(0L)),
                host("target", targetMib),
                Kind.ALIVE.put("target", "boot"),
                Kind.VMS.put("web", new VmEntry(spec, "", "", null, null).under(rules)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1)));
        Picture picture = Picture.of(
                RegistryState.EMPTY.apply(1, 1, new Txn("all", List.of(), ops)).state());
        VmView view = new VmView("web", "stopped", "", 1, 0, "", 0, "", null, null, toRun, 0);
        return DrainPlan.of(picture, "source", Map.of("web", view), 1).get(0).fate();
    }

    private static Op host(String name, int memoryMib) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Kind.HOSTS.put(name, new HostEntry(name, address, memoryMib, 2, null, false, 2, true, HostEntry.LEVEL));
    }

    @Test
    void aStoppedVmMovesOnlyIfItIsToRestartAndAnotherHostMayAndCanTakeIt() {
        assertEquals(Fate.QUEUED, fateOfStoppedVm(true, Rules.Origin.IMAGE, 1024));
        assertEquals(Fate.RESTS, fateOfStoppedVm(false, Rules.Origin.IMAGE, 1024));
        assertEquals(Fate.RESTS, fateOfStoppedVm(true, Rules.Origin.HOST, 1024));
        assertEquals(Fate.RESTS, fateOfStoppedVm(true, Rules.Origin.IMAGE, 32));
    }
}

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
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmRevision;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Rules;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

final class DrainPlanTest {
    private static final ResolvedSpec SPEC = new ResolvedSpec(
            "web", 64, Cpus.ONE, Boot.TEST_GUEST, List.of(), List.of(), Extras.NONE, null, null, null, false, "");

    private static VmEntry restarting(Rules.Origin from) {
        return new VmEntry(SPEC, "", "", null, null)
                .under(new Rules(Rules.Restart.ALWAYS, 0, from, false, 0, Map.of(), Map.of(), null, false));
    }

    private static Picture picture(Op... changes) {
        List<Op> ops = List.of(
                host("source", 1024, HostEntry.LEVEL),
                Kind.ALIVE.put("source", "boot"),
                Kind.DRAINS.put("source", new DrainEntry(0L)),
                host("target", 1024, HostEntry.LEVEL),
                Kind.ALIVE.put("target", "boot"),
                Kind.VMS.put("web", restarting(Rules.Origin.IMAGE)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1)));
        return Picture.of(RegistryState.EMPTY
                .apply(1, 1, new Txn("all", List.of(), ops))
                .state()
                .apply(1, 2, new Txn("changes", List.of(), List.of(changes)))
                .state());
    }

    private static Fate fateOfStoppedVm(boolean toRun, Op... changes) {
        VmView view = new VmView("web", "stopped", "", 1, 0, "", 0, "", null, null, toRun, 0);
        return DrainPlan.of(picture(changes), "source", Map.of("web", view), 1)
                .get(0)
                .fate();
    }

    private static Op host(String name, int memoryMib, int level) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Kind.HOSTS.put(name, new HostEntry(name, address, memoryMib, 2, null, false, 2, true, level));
    }

    @Test
    void stoppedVmMovesOnlyIfItAwaitsRestartAndCanRunElsewhere() {
        assertEquals(Fate.QUEUED, fateOfStoppedVm(true));
        assertEquals(Fate.RESTS, fateOfStoppedVm(false));
        assertEquals(Fate.RESTS, fateOfStoppedVm(true, Kind.VMS.put("web", restarting(Rules.Origin.HOST))));
        assertEquals(Fate.RESTS, fateOfStoppedVm(true, host("target", 32, HostEntry.LEVEL)));
    }

    @Test
    void runningVmIsStuckAfterFailedMigrationsUnlessADeadlineWillStopIt() {
        VmView running = new VmView("web", "running", "", 1, 0, "", 0, "", null, null, true, 0);
        Function<DrainEntry, DrainPlan.Step> step =
                drain -> DrainPlan.of(picture(Kind.DRAINS.put("source", drain)), "source", Map.of("web", running), 1)
                        .get(0);
        Map<String, String> failed = Map.of("web", "disk full");

        assertEquals(Fate.QUEUED, step.apply(new DrainEntry(null)).fate());
        assertEquals(Fate.QUEUED, step.apply(new DrainEntry(2L, failed)).fate());
        assertEquals(
                new DrainPlan.Step("web", Fate.STUCK, "target", "its last move failed: disk full"),
                step.apply(new DrainEntry(null, failed)));
    }

    @Test
    void aStoppedVmStaysOnAnOlderNodeWhichCouldStartItDuringTheMove() {
        assertEquals(Fate.RESTS, fateOfStoppedVm(true, host("source", 1024, HostEntry.HANDOVER_LEVEL)));
    }

    @Test
    void aStoppedVmStaysWhileItsHostHasNotConfirmedAChange() {
        VmEntry changed =
                restarting(Rules.Origin.IMAGE).running(VmRevision.of(2).changing(1, List.of("volumes"), false));
        assertEquals(Fate.RESTS, fateOfStoppedVm(true, Kind.VMS.put("web", changed)));
    }

    @Test
    void aMovedVmIsNotTiedToTheHypervisorThatItsSourceChose() {
        VmEntry moved = FailoverPlan.onSavedDisks(restarting(Rules.Origin.IMAGE), SPEC.on(Hypervisor.KVM));
        assertEquals(Hypervisor.AUTO, moved.spec().hypervisor());
    }

    @Test
    void cancellingRelocationKeepsMigrationReservation() {
        assertEquals(List.of(Kind.BOOKINGS.delete("web")), cancel(MoveEntry.RELOCATION + "a"));
        assertEquals(List.of(), cancel("a"));
    }

    private static List<Op> cancel(String attempt) {
        Picture booked = picture(Kind.BOOKINGS.put("web", new MoveEntry(attempt, "target", null)));
        return DrainPlan.cancelRelocation(booked, "web").then();
    }
}

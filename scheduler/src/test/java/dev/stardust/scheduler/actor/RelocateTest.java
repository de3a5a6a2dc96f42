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
import dev.stardust.scheduler.placement.DrainPlan;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.DrainEntry;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VmRevision;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import dev.stardust.vm.spec.Rules;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

final class RelocateTest {
    private static final ResolvedSpec SPEC = new ResolvedSpec(
            "web", 64, Cpus.ONE, Boot.TEST_GUEST, List.of(), List.of(), Extras.NONE, null, null, null, false, "");

    /** Stands in for the chunk store: enlarges the saved disk. */
    private final Relocate relocate = new Relocate(
            new Attempt("a", "web", "source", "target", 1),
            EventLog.inMemory(),
            vm -> CompletableFuture.completedStage(
                    vm.with(onDisk(vm.spec().disks().get(0).manifest() + "-grown"))),
            null);

    private RegistryState state = RegistryState.EMPTY;
    private long index;

    private static ResolvedSpec onDisk(String manifest) {
        return SPEC.withSystem(List.of(new ResolvedSpec.Disk(manifest, false, null, "image")), null, null);
    }

    private static Op host(String name) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        return Kind.HOSTS.put(name, new HostEntry(name, address, 1024, 2, null, false, 2, true, HostEntry.LEVEL));
    }

    private Picture apply(List<Op> ops) {
        index++;
        state = state.apply(1, index, new Txn("txn-" + index, List.of(), ops)).state();
        return Picture.of(state);
    }

    private Picture drained() {
        Rules always =
                new Rules(Rules.Restart.ALWAYS, 0, Rules.Origin.IMAGE, false, 0, Map.of(), Map.of(), null, false);
        return apply(List.of(
                host("source"),
                host("target"),
                Kind.ALIVE.put("target", "boot"),
                Kind.DRAINS.put("source", new DrainEntry(0L)),
                Kind.VMS.put("web", new VmEntry(SPEC, "", "", null, null).under(always)),
                Kind.PLACEMENTS.put("web", new Placement("source", 1))));
    }

    private Picture booked() {
        return apply(relocate.plan(drained()).change().then());
    }

    @Test
    void reservationFailsAStartInProgress() {
        Picture reserved = booked();
        assertThrows(ClusterException.class, () -> OfflineMove.requireStartMayContinue(reserved, "web"));
    }

    @Test
    void reservesOnlyWhileSourceIsDrained() {
        Picture drained = drained();
        assertTrue(relocate.plan(drained).change().when().contains(drained.unchanged(Kind.DRAINS, "source")));

        Picture ready = apply(List.of(Kind.DRAINS.delete("source")));
        assertEquals(
                "the host of VM web is no longer drained",
                assertThrows(ClusterException.class, () -> relocate.plan(ready)).getMessage());
    }

    @Test
    void theDrainReportsAFailedMoveWithItsCause() {
        Picture failed = apply(relocate.failure(booked(), "disk full").then());

        VmView stopped = new VmView("web", "stopped", "", 1, 0, "", 0, "", null, null, true, 0);
        assertEquals(
                List.of(new DrainPlan.Step("web", DrainPlan.Fate.STUCK, "target", "its last move failed: disk full")),
                DrainPlan.of(failed, "source", Map.of("web", stopped), 1));
    }

    @Test
    void undrainedHostGetsNoRenewalAndStaysUndrained() {
        booked();
        Picture ready = apply(List.of(Kind.DRAINS.delete("source")));
        assertEquals(List.of(), relocate.renewal(ready).then());
        assertEquals(
                List.of(Kind.BOOKINGS.delete("web")),
                relocate.failure(ready, "disk full").then());
    }

    @Test
    void attemptRenewsAndReleasesOnlyItsOwnReservation() {
        assertTrue(relocate.renewal(booked())
                .then()
                .contains(new Op.LeaseRenew("moving-web", MoveEntry.RESERVATION_TTL_MS)));

        Op ofAnother = Kind.BOOKINGS.put("web", new MoveEntry(MoveEntry.RELOCATION + "b", "target", null));
        for (Op change : List.of(Kind.BOOKINGS.delete("web"), ofAnother)) {
            Picture now = apply(List.of(change));
            assertEquals(List.of(), relocate.renewal(now).then());
            assertEquals(List.of(), relocate.failure(now, "disk full").then());
        }
    }

    @Test
    void aPendingDiskGrowthIsAppliedToTheCopiedDisk() {
        booked();
        VmEntry growing = new VmEntry(onDisk("larger"), "shop", "", null, null)
                .restoredAs(onDisk("snapshot"))
                .running(VmRevision.of(2).growing(onDisk("snapshot-grown").disks()));
        Picture now = apply(List.of(Kind.VMS.put("web", growing)));

        ResolvedSpec disks =
                relocate.grown(growing, onDisk("saved")).toCompletableFuture().join();

        VmEntry moved = relocate.commit(now, disks).answer().entry();
        assertEquals(onDisk("saved-grown").disks(), moved.spec().disks());
        assertEquals(List.of(), moved.outdated());
    }
}

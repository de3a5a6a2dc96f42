package dev.stardust.scheduler.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.Terms;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.placement.RebalancePlan;
import dev.stardust.vm.actor.DeviceReports;
import dev.stardust.vm.actor.GuestRequest;
import dev.stardust.vm.actor.HostActor;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.LeftBehind;
import dev.stardust.vm.catalog.OfflineMove;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.spec.Rules;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.junit.jupiter.api.Test;

/** Automatic rebalancing of VMs that have volumes. */
class VolumeRebalanceTest {
    private final TestCluster cluster = new TestCluster()
            .host("a", 2, 1024)
            .host("b", 2, 1024)
            .write(Kind.VOLUMES.put("data", new VolumeEntry("a", 64)));
    private final List<String> log = new ArrayList<>();
    private boolean migrationsFail;
    private final RebalanceSteps steps = new RebalanceSteps(this::migrate, this::copy);

    private void add(String name, boolean readOnly) {
        cluster.vm(TestCluster.mounting(TestCluster.entry(name, 100), "data", readOnly), "a");
    }

    private static VmEntry pinned(VmEntry vm) {
        return new VmEntry(vm.spec(), "", "a", null, null);
    }

    private CompletionStage<?> migrate(Attempt attempt, String why) {
        String vm = attempt.vm();
        log.add("migrate " + vm);
        if (migrationsFail) {
            return CompletableFuture.failedFuture(new ClusterException(ErrorCode.REFUSED, "no capacity"));
        }
        cluster.commit(new RebalanceMove(new Move(attempt, why, null))
                .plan(cluster.picture())
                .change());
        List<Op> moved = List.of(Kind.PLACEMENTS.put(vm, new Placement(attempt.target(), 2)), Kind.BOOKINGS.delete(vm));
        Txn commit = VolumeEntry.along(new Txn("commit", List.of(), moved), vm, cluster.state());
        cluster.commit(new Change<>(commit.when(), commit.then(), null));
        return CompletableFuture.completedFuture(null);
    }

    private CompletionStage<?> copy(OfflineMove move) {
        log.add("copy " + move.volumes());
        cluster.commit(new MoveOffline(move, Set.of(), Terms.USUAL, null)
                .plan(cluster.picture())
                .change());
        cluster.commit(move.commit(cluster.picture()));
        cluster.commit(move.release(cluster.picture(), ""));
        return CompletableFuture.completedFuture(null);
    }

    private Balance.Proposal propose() {
        cluster.vm(pinned(TestCluster.entry("fixed", 600)), "a");
        try (FakeHosts fake = new FakeHosts()) {
            Hosts hosts = fake.connect(List.of("a", "b"), message -> {
                if (message instanceof HostActor.Describe describe) {
                    describe.replyTo()
                            .tell(new HostActor.HostReport("a", List.of(FakeHosts.running(describe.vm())), false));
                } else if (message instanceof GuestRequest.LookAtDevices look) {
                    look.replyTo().tell(new DeviceReports(List.of(), ""));
                }
            });
            return new Balance(new HostDesk(hosts))
                    .propose(cluster.picture(), new Balance.Choice(0, false, Set.of()), 5)
                    .toCompletableFuture()
                    .join();
        }
    }

    private void move(RebalancePlan.Step move) {
        steps.begin(cluster.picture(), move);
        for (int tick = 0; !steps.advance(cluster.picture()).isEmpty(); tick++) {
            assertTrue(tick < 10, log.toString());
        }
    }

    private static RebalancePlan.Step moveOf(String vm) {
        return new RebalancePlan.Step(vm, "a", "b", 0, "load");
    }

    @Test
    void aVmTakesItsOwnVolumeAlongInOneMigration() {
        add("x", false);
        propose().moves().forEach(this::move);
        assertEquals(List.of("migrate x"), log);
        assertEquals("b", cluster.picture().volumes().get("data").host());
    }

    @Test
    void readersOfAVolumeAreOneMoveThatCopiesTheVolumeFirst() {
        add("x", true);
        add("y", true);
        List<RebalancePlan.Step> moves = propose().moves();
        assertEquals(1, moves.size());
        long percent = Math.round(
                100.0 * 2 * cluster.picture().costMib(cluster.picture().vms().get("x"), "b") / 1024);
        assertTrue(
                moves.get(0).why().contains("rises from 0 % to " + percent + " %"),
                moves.get(0).why());
        move(moves.get(0));
        assertEquals(List.of("copy [data]", "migrate x", "migrate y"), log);
        assertTrue(Rebalancer.hasMovedRecently(cluster.picture(), "y"));
    }

    @Test
    void aPinnedVmKeepsTheVmsThatShareItsVolume() {
        add("x", true);
        cluster.vm(pinned(TestCluster.mounting(TestCluster.entry("y", 100), "data", true)), "a");
        Balance.Proposal proposal = propose();
        assertEquals(List.of(), proposal.moves());
        assertEquals(
                "it shares a volume with y, which stays: it was started with --host",
                proposal.staying().get("x"));
    }

    @Test
    void aVmIsReportedWhileItsOldDisksKeepItFromItsPreferredHost() {
        Rules prefersWest = new Rules(
                Rules.Restart.ALWAYS, 0, Rules.Origin.IMAGE, false, 0, Map.of(), Map.of("zone", "west"), null, false);
        cluster.zone("b", "west")
                .vm(
                        TestCluster.mounting(TestCluster.entry("db", 100), "data", false)
                                .under(prefersWest),
                        "a")
                .write(Kind.LEFT_BEHIND.put(LeftBehind.name("b", "db"), "1"));
        Balance.Proposal proposal = propose();
        assertEquals(List.of(), proposal.moves());
        assertEquals(
                "b has labels that the VM prefers; b still has the disks of an earlier VM named db",
                proposal.staying().get("db"));
    }

    @Test
    void aMoveInStepsOccupiesItsHostsAndGivesUpOnAStepThatKeepsFailing() {
        add("x", true);
        migrationsFail = true;
        steps.begin(cluster.picture(), moveOf("x"));
        for (int tick = 0; tick < 3; tick++) {
            assertEquals(Set.of("a", "b"), steps.advance(cluster.picture()));
        }
        assertEquals(Set.of(), steps.advance(cluster.picture()));
        assertEquals(List.of("copy [data]", "migrate x", "migrate x", "migrate x"), log);
    }

    @Test
    void aMoveEndsWhenItsVmIsRemoved() {
        add("x", true);
        steps.begin(cluster.picture(), moveOf("x"));
        cluster.write(Remove.deleteOps(cluster.picture(), "x").toArray(Op[]::new));
        assertEquals(Set.of(), steps.advance(cluster.picture()));
        assertEquals(List.of("copy [data]"), log);
    }
}

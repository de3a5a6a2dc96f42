package dev.stardust.scheduler.move;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.migration.core.Attempt;
import dev.stardust.migration.core.MigrationOptions;
import dev.stardust.scheduler.deploy.VolumePlan;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.MovePlan;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ArrivalEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MoveEntry;
import dev.stardust.vm.state.OfflineMove;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ReadOnlyCopy;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VolumeEntry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** The steps in which VMs that share a volume move, and what an interruption after each of them leaves. */
final class SharedVolumeMoveTest {
    private static final String RESERVATION = MoveEntry.nameOfVolume("data");

    private final Map<String, VmView> views = new HashMap<>();
    private KvState state = KvState.EMPTY;
    private long index;

    private ClusterState now() {
        return ClusterState.of(state);
    }

    private void apply(Txn txn) {
        state = state.apply(1, ++index, txn).state();
    }

    private void apply(Change<?> change) {
        apply(new Txn("txn-" + index, change.when(), change.then()));
    }

    private void write(Op... ops) {
        apply(new Change<>(List.of(), List.of(ops), null));
    }

    private void addVm(String name, String vmState, boolean readOnly) {
        ResolvedSpec spec = ResolvedSpec.builder()
                .name(name)
                .memoryMib(64)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of())
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .spread("")
                .hypervisor(Hypervisor.AUTO)
                .build()
                .withVolumes(List.of(new VolumeMount("data", "/data", readOnly, 64)));
        write(
                Kind.VMS.put(name, VmEntry.builder().spec(spec).build()),
                Kind.PLACEMENTS.put(name, new Placement("source", 1)));
        views.put(name, new VmView(name, vmState, "", 1, 0, "", 0, "", null, null, false, 0));
    }

    @BeforeEach
    void addHostsAndVolume() {
        for (String host : List.of("source", "target", "third")) {
            HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
            write(
                    Kind.HOSTS.put(host, new HostEntry(host, address, 1024, 2, null, false, HostEntry.LEVEL)),
                    Kind.ALIVE.put(host, "boot"));
        }
        write(
                Kind.VOLUMES.put("data", new VolumeEntry("source", 64)),
                Kind.REPLICAS.put("data", ReplicaEntry.of("source", "00")));
    }

    private MovePlan plan(String vm) {
        return MovePlan.of(now(), vm, views, MovePlan.Restart.NEVER);
    }

    private OfflineMove runOfflineStep(String vm) {
        OfflineMove move = plan(vm).offlineStep(now(), "target", null).orElseThrow();
        apply(new MoveOffline(move, Set.of(), MigrationOptions.USUAL, null)
                .plan(now())
                .change());
        apply(move.commit(now()));
        apply(move.release(now(), ""));
        assertTrue(move.hasArrived(now()));
        return move;
    }

    private Change<?> reserveMigration(String vm) {
        return new Move(new Attempt("attempt-" + vm, vm, "source", "target", 1), null, null, null)
                .plan(now())
                .change();
    }

    private void migrate(String vm) {
        apply(reserveMigration(vm));
        List<Op> commit = List.of(Kind.PLACEMENTS.put(vm, new Placement("target", 2)), Kind.BOOKINGS.delete(vm));
        apply(VolumeEntry.along(new Txn("commit-" + vm, List.of(), commit), vm, state));
    }

    private Optional<String> surplus() {
        return ReadOnlyCopy.surplusHost(now(), "data");
    }

    private void boot(String vm) {
        ReadOnlyCopy.requireMountable(
                now(), now().vms().get(vm).spec(), now().placed(vm).host());
    }

    private static void assertRefused(String phrase, Executable request) {
        String message = assertThrows(ClusterException.class, request).getMessage();
        assertTrue(message.contains(phrase), message);
    }

    @Test
    void readersMigrateOneByOneAndTheSourceKeepsTheVolumeUntilItsLastVmHasLeft() {
        addVm("a", "running", true);
        addVm("b", "running", true);
        addVm("writer", "stopped", false);
        assertRefused("no copy of its read-only volume", () -> reserveMigration("a"));
        assertTrue(runOfflineStep("a").copies());
        assertEquals(Optional.empty(), surplus(), "the copy waits for its first reader");
        migrate("a");

        assertEquals(Optional.empty(), surplus());
        boot("a");
        boot("b");
        assertRefused("stardust migrate b", () -> boot("writer"));
        assertRefused(
                "it is moving", () -> new VolumePlan(now(), List.of(now().vms().get("a")), false));
        assertRefused("--to target", () -> plan("b").requireTarget(now(), "third"));
        assertEquals("source", plan("a").chooseTarget(now()), "the move can be reversed");

        assertEquals(Optional.empty(), plan("writer").offlineStep(now(), "target", null));
        migrate(plan("writer").next());
        assertEquals(List.of(), runOfflineStep("writer").volumes());
        assertEquals(List.of(), ReadOnlyCopy.release(now(), "data", "target").then());
        apply(ReadOnlyCopy.release(now(), "data", "source"));
        assertEquals(new VolumeEntry("target", 64), now().volumes().get("data"));
        assertEquals("target", now().all(Kind.REPLICAS).get("data").holder());
        boot("writer");
    }

    @Test
    void aCopyThatNoReaderFollowsIsSurplus() {
        addVm("a", "running", true);
        runOfflineStep("a");
        apply(reserveMigration("a"));
        assertEquals(Optional.empty(), surplus());
        write(Kind.BOOKINGS.delete("a"));
        apply(ReadOnlyCopy.release(now(), "data", "target"));
        assertEquals(new VolumeEntry("source", 64), now().volumes().get("data"));
    }

    @Test
    void aMigrationAndTheReleaseOfItsCopyExcludeEachOther() {
        addVm("a", "running", true);
        runOfflineStep("a");
        write(Kind.BOOKINGS.delete(RESERVATION));
        KvState before = state;
        Change<?> migration = reserveMigration("a");
        Change<?> release = ReadOnlyCopy.release(now(), "data", "target");
        apply(migration);
        apply(release);
        assertEquals("target", now().volumes().get("data").copyOn());

        state = before;
        index -= 2;
        apply(release);
        apply(migration);
        assertEquals(Optional.empty(), now().goingTo("a"));
    }

    @Test
    void aWriterTakesTheVolumeAlongAndTheStoppedVmsCannotBootUntilTheyFollow() {
        addVm("a", "stopped", true);
        addVm("writer", "running", false);
        assertEquals(Optional.empty(), plan("a").offlineStep(now(), "target", null));
        migrate(plan("a").next());
        assertRefused("stardust migrate a --to target", () -> boot("a"));
        assertEquals("target", plan("a").chooseTarget(now()));
        assertEquals(List.of(), runOfflineStep("a").volumes());
        boot("a");
    }

    @Test
    void aVolumeWhoseWriterWasRemovedReturnsOnlyToTheHostOfItsVms() {
        addVm("a", "stopped", true);
        addVm("writer", "running", false);
        migrate("writer");
        assertRefused("on its own", () -> MovePlan.requireMovableVolume(now(), "data"));
        write(Kind.VMS.delete("writer"), Kind.PLACEMENTS.delete("writer"));

        MovePlan.requireMovableVolume(now(), "data");
        assertEquals(List.of("source"), MovePlan.targetsOfVolume(now(), HostView.of(now()), "data"));
        assertRefused("--to source", () -> MovePlan.requireTargetOfVolume(now(), "data", "third"));
        OfflineMove move = OfflineMove.of(now(), List.of(), List.of("data"), "source", null);
        apply(new MoveOffline(move, Set.of(), MigrationOptions.USUAL, null)
                .plan(now())
                .change());
        apply(move.commit(now()));
        boot("a");
        assertRefused("on its own", () -> MovePlan.requireMovableVolume(now(), "data"));
    }

    @Test
    void aVolumeThatADeadSourceHasNotReleasedNamesTheRemedy() {
        addVm("a", "running", true);
        runOfflineStep("a");
        migrate("a");
        write(Kind.ALIVE.delete("source"));
        assertRefused("stardust node rm source", () -> ReadOnlyCopy.requireNone(now(), "data"));
    }

    private Change<Void> reclaim(String host, String vm, Map<String, String> storedVolumes) {
        write(Kind.RECLAIMS.put(host, ""));
        VmRecord record = VmRecord.of(vm, now().vms().get(vm).spec(), 2, VmState.STOPPED, "");
        return Inventory.reclaim(host, Map.of(vm, record), storedVolumes, now());
    }

    @Test
    void afterARecoveryTheHostThatStoresAVolumeKeepsIt() {
        addVm("a", "stopped", true);
        addVm("writer", "running", false);
        Change<Void> concurrent = reclaim("source", "a", Map.of());
        apply(reclaim("target", "writer", Map.of("data", "")));
        apply(concurrent);
        apply(reclaim("source", "a", Map.of()));
        assertEquals(2, now().placed("a").epoch());
        assertEquals("target", now().volumes().get("data").host());
    }

    @Test
    void aRecoveryForgetsACopyThatWasReleasedAfterTheBackup() {
        addVm("a", "running", true);
        runOfflineStep("a");
        migrate("a");
        apply(reclaim("target", "a", Map.of("data", "")));
        assertEquals("target", now().volumes().get("data").copyOn());

        write(Kind.RECLAIMS.put("source", ""));
        apply(Inventory.reclaim("source", Map.of(), Map.of(), now()));
        assertEquals(new VolumeEntry("target", 64), now().volumes().get("data"));
    }

    @Test
    void aWakeIsRememberedUntilTheNextMigration() {
        addVm("a", "sleeping", false);
        apply(reserveMigration("a"));
        apply(ArrivalEntry.recordWake(now(), "a"));
        assertTrue(ArrivalEntry.wasWoken(now(), "a"));
        write(Kind.BOOKINGS.delete("a"));
        apply(reserveMigration("a"));
        assertFalse(ArrivalEntry.wasWoken(now(), "a"));
    }
}

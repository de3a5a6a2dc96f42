package dev.stardust.vm.host;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.host.Inventory.Step;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ResolvedSpec.Disk;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class InventoryTest {
    private static final ResolvedSpec SPEC = ResolvedSpec.builder()
            .name("vm")
            .memoryMib(64)
            .cpus(Cpus.ONE)
            .boot(Boot.TEST_GUEST)
            .disks(List.of())
            .networks(List.of())
            .extras(MachineOptions.NONE)
            .hypervisor(Hypervisor.AUTO)
            .build();

    private static VmRecord record(VmState state, long epoch) {
        return VmRecord.of("vm", SPEC, epoch, state, "");
    }

    private static MachineInfo machine(Phase phase, long epoch, String tag) {
        return new MachineInfo("vm", epoch, tag, phase, "");
    }

    private static Step plan(VmRecord record, MachineInfo machine, Placement placement) {
        List<Step> steps = Inventory.plan(
                "me",
                record == null ? Map.of() : Map.of("vm", record),
                machine == null ? Map.of() : Map.of("vm", machine),
                placement == null ? Map.of() : Map.of("vm", placement),
                Map.of("vm", SPEC));
        assertEquals(1, steps.size());
        return steps.get(0);
    }

    private static void takenUp(VmState state, boolean machine, Step step) {
        Step.Adopt up = (Step.Adopt) step;
        assertEquals(state, up.state());
        assertEquals(machine, up.machine());
    }

    @Test
    void adoptsRunningMachinePlacedHere() {
        takenUp(
                VmState.RUNNING,
                true,
                plan(record(VmState.RUNNING, 3), machine(Phase.RUNNING, 3, ""), new Placement("me", 3)));
    }

    @Test
    void discardsMachinePlacedElsewhere() {
        Step discard = new Step.Discard("vm");
        assertEquals(
                discard, plan(record(VmState.RUNNING, 3), machine(Phase.RUNNING, 3, ""), new Placement("other", 4)));
        assertEquals(discard, plan(record(VmState.RUNNING, 3), machine(Phase.RUNNING, 3, ""), null));
    }

    @Test
    void discardsMachineOfOlderEpoch() {
        assertEquals(
                new Step.Discard("vm"),
                plan(record(VmState.RUNNING, 3), machine(Phase.RUNNING, 3, ""), new Placement("me", 5)));
    }

    @Test
    void leavesMigratingVmToMigrationRecovery() {
        Placement moved = new Placement("other", 4);
        takenUp(
                VmState.OUTGOING,
                true,
                plan(record(VmState.RUNNING, 3), machine(Phase.PAUSED, 3, MigrationTag.outgoing("{}")), moved));
        takenUp(
                VmState.INCOMING,
                true,
                plan(record(VmState.INCOMING, 4), machine(Phase.PAUSED, 4, MigrationTag.incoming("{}")), moved));
    }

    @Test
    void marksVmWithoutWorkerAsFailed() {
        Step.Adopt up = (Step.Adopt) plan(record(VmState.RUNNING, 3), null, new Placement("me", 3));
        assertEquals(VmState.FAILED, up.state());
        assertEquals(Inventory.DIED, up.record().reason());
    }

    @Test
    void aStoppedVmStaysStopped() {
        takenUp(VmState.STOPPED, false, plan(record(VmState.STOPPED, 3), null, new Placement("me", 3)));
        takenUp(VmState.STOPPED, false, plan(record(VmState.STOPPING, 3), null, new Placement("me", 3)));
    }

    @Test
    void leavesIncomingVmThatNeverRanToMigrationRecovery() {
        takenUp(VmState.INCOMING, false, plan(record(VmState.INCOMING, 4), null, new Placement("me", 4)));
    }

    @Test
    void discardsFilesOfMigratedVm() {
        assertEquals(new Step.Discard("vm"), plan(record(VmState.RUNNING, 3), null, new Placement("other", 4)));
    }

    @Test
    void marksPlacedButNeverStartedVmAsFailed() {
        Step.Adopt up = (Step.Adopt) plan(null, null, new Placement("me", 1));
        assertEquals(VmState.FAILED, up.state());
        assertEquals("it was never started on this host", up.record().reason());
    }

    @Test
    void discardsMachineWithoutRecord() {
        assertEquals(new Step.Discard("vm"), plan(null, machine(Phase.RUNNING, 1, ""), new Placement("me", 1)));
    }

    /**
     * Returns the VM's placement after this host, which has the VM at epoch 2, has reclaimed it. {@code known} is the
     * placement in the recovered cluster state, or null.
     */
    private static String reclaimed(String reclaim, Placement known) {
        List<Op> before = new ArrayList<>(List.of(Kind.RECLAIMS.put("me", reclaim)));
        if (known != null) {
            before.add(Kind.PLACEMENTS.put("vm", known));
        }
        KvState state =
                KvState.EMPTY.apply(1, 1, new Txn("before", List.of(), before)).state();
        Change<Void> change = Inventory.reclaim("me", Map.of("vm", record(VmState.RUNNING, 2)), ClusterState.of(state));
        ClusterState after = ClusterState.of(state.apply(1, 2, new Txn("reclaim", change.when(), change.then()))
                .state());
        return after.placements().get("vm").host() + " "
                + after.placements().get("vm").epoch()
                + (after.all(Kind.STALE_DISKS).isEmpty() ? "" : ", kept");
    }

    @Test
    void recoveryKeepsAllVmsAndLateHostTakesNoneFromOthers() {
        for (String reclaim : List.of("", Inventory.LATE)) {
            assertEquals("me 2", reclaimed(reclaim, null));
            assertEquals("me 2", reclaimed(reclaim, new Placement("me", 5)));
            assertEquals("other 3, kept", reclaimed(reclaim, new Placement("other", 3)));
        }
        assertEquals("me 2", reclaimed("", new Placement("other", 1)));
        assertEquals("other 1, kept", reclaimed(Inventory.LATE, new Placement("other", 1)));
    }

    @Test
    void restoredBackupAdoptsCurrentDisksOfHost() {
        Disk image = new Disk("image", false, null);
        VmEntry backedUp = VmEntry.builder()
                .spec(SPEC.withSystem(List.of(image), null, null))
                .deployment("d")
                .build();
        Disk onCachedBoot = new Disk("booted", false, null, null, "image", null);
        assertEquals(backedUp, entryAfterReclaim(backedUp, onCachedBoot, 2));
        for (Disk actual : List.of(image.savedAs("larger"), new Disk("newer image", false, null))) {
            for (long epoch : List.of(1L, 2L)) {
                VmEntry adopted = entryAfterReclaim(backedUp, actual, epoch);
                assertEquals(List.of(actual), adopted.updated().spec().disks());
                assertEquals(backedUp, adopted.asMade());
            }
        }
    }

    private static VmEntry entryAfterReclaim(VmEntry entry, Disk onHost, long knownEpoch) {
        List<Op> backup = List.of(
                Kind.RECLAIMS.put("me", ""),
                Kind.VMS.put("vm", entry),
                Kind.PLACEMENTS.put("vm", new Placement("me", knownEpoch)));
        KvState state =
                KvState.EMPTY.apply(1, 1, new Txn("backup", List.of(), backup)).state();
        VmRecord record = record(VmState.RUNNING, 2).withSpec(SPEC.withSystem(List.of(onHost), null, null));
        Change<Void> change = Inventory.reclaim("me", Map.of("vm", record), ClusterState.of(state));
        return ClusterState.of(state.apply(1, 2, new Txn("reclaim", change.when(), change.then()))
                        .state())
                .vms()
                .get("vm");
    }
}

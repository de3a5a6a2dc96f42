package dev.stardust.scheduler.host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.ResolvedSpec.Disk;
import dev.stardust.vm.state.RolloutEntry;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.state.VmRevision;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

final class BootPlanTest {
    private static ResolvedSpec spec(int memoryMib, String image) {
        return ResolvedSpec.builder()
                .name("v")
                .memoryMib(memoryMib)
                .cpus(Cpus.ONE)
                .boot(Boot.TEST_GUEST)
                .disks(List.of(new Disk(image, false, null)))
                .networks(List.of())
                .extras(MachineOptions.NONE)
                .hypervisor(Hypervisor.AUTO)
                .build();
    }

    private static VmEntry member(ResolvedSpec spec) {
        return VmEntry.builder().spec(spec).deployment("d").build().running(VmRevision.of(2));
    }

    private static VmEntry changing(ResolvedSpec spec, boolean resets) {
        return member(spec).running(VmRevision.of(2).changing(1, List.of("memory"), resets));
    }

    private static Optional<VmEntry> boots(VmEntry entry, ResolvedSpec onHost) {
        List<Op> ops = List.of(Kind.VMS.put("v", entry), Kind.PLACEMENTS.put("v", new Placement("a", 1)));
        ClusterState state = ClusterState.of(
                KvState.EMPTY.apply(1, 1, new Txn("r", List.of(), ops)).state());
        return BootPlan.of(state, "a", VmRecord.of("v", onHost, 1, VmState.STARTING, ""));
    }

    @Test
    void aRestoredVmResumesItsMemoryAndBootsTheCurrentRevisionNext() {
        ResolvedSpec old = spec(64, "image");
        ResolvedSpec saved = old.saved(List.of(old.disks().get(0).savedAs("content")), List.of(), "memory", "state");
        VmEntry restored = member(spec(128, "image"))
                .back(SnapshotEntry.builder().spec(saved).made("").build().back("s"), "s");
        assertEquals(Optional.empty(), boots(restored, restored.spec()));

        VmEntry next = boots(restored, restored.spec().booting()).orElseThrow();
        assertEquals(128, next.spec().memoryMib());
        assertEquals(saved.disks(), next.spec().disks());
        assertNull(next.spec().memory());
        assertEquals(List.of(), next.outdated());

        List<Disk> larger = List.of(saved.disks().get(0).savedAs("larger"));
        VmEntry tooSmall = restored.running(restored.revision().growing(larger));
        assertEquals(List.of("diskSize", "memory"), tooSmall.outdated());
        VmEntry grown = boots(tooSmall, restored.spec().booting()).orElseThrow();
        assertEquals(larger, grown.spec().disks());
        assertEquals(List.of(), grown.outdated());
    }

    private static int reservedMib(VmEntry vm, Op... others) {
        ClusterState state = ClusterState.of(KvState.EMPTY
                .apply(1, 1, new Txn("r", List.of(), List.of(others)))
                .state());
        return state.reservedMib(vm, "a");
    }

    @Test
    void aRestoredMemberKeepsTheReservationOfItsNextBoot() {
        VmEntry large = member(spec(640, "image"));
        VmEntry restored = large.restoredAs(spec(128, "image"));
        assertEquals(640, restored.updated().spec().memoryMib());
        assertEquals(reservedMib(large), reservedMib(restored));

        VmEntry standalone = VmEntry.builder().spec(large.spec()).build().restoredAs(spec(128, "image"));
        assertEquals(reservedMib(member(spec(128, "image"))), reservedMib(standalone));
    }

    @Test
    void aRollingUpdateReservesTheSizeThatItHasYetToApplyOrMayRollBackTo() {
        VmEntry small = member(spec(128, "image"));
        VmEntry large = member(spec(640, "image"));
        Op rollout = Kind.ROLLOUTS.put(
                "d", new RolloutEntry("id", RolloutEntry.State.UPDATING, null, null, 1, 2, null, "", null));
        for (RolloutEntry.Stage stage : List.of(RolloutEntry.Stage.WAITING, RolloutEntry.Stage.HEALTHY)) {
            Op step = Kind.ROLLOUT_STEPS.put("d/v", new RolloutEntry.Step(stage, large));
            assertEquals(reservedMib(large), reservedMib(small, rollout, step));
            assertEquals(reservedMib(small), reservedMib(small, step));
        }
    }

    @Test
    void aVmBootsAChangeThatItsHostHasMissed() {
        VmEntry next =
                boots(changing(spec(128, "image"), false), spec(64, "image")).orElseThrow();
        assertEquals(128, next.spec().memoryMib());
        assertEquals(2, next.runs(2));
        assertEquals(Optional.empty(), boots(next, next.spec()));
    }

    @Test
    void aBootNeverDiscardsDisksOrCreatesVolumes() {
        ResolvedSpec onHost = spec(64, "image");
        assertEquals(Optional.empty(), boots(changing(spec(128, "other"), false), onHost));
        assertEquals(Optional.empty(), boots(changing(spec(128, "image"), true), onHost));
        ResolvedSpec withVolume = onHost.withVolumes(List.of(new VolumeMount("data", "/data", false, 64)));
        assertEquals(Optional.empty(), boots(changing(withVolume, false), onHost));
    }
}

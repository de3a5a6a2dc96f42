package dev.stardust.scheduler.pressure;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.scheduler.TestCluster;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.MemoryUseEntry;
import dev.stardust.vm.state.VmEntry;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A host's report, and what placement makes of it. */
class UseReportTest {
    private static final int HOST_MIB = 1_000;
    private static final int RESERVE_MIB = 150;
    private static final int FULL_MIB = 512 + 3;
    private static final int ESTIMATE_MIB = 32 + 3;

    private final TestCluster cluster = new TestCluster();

    @BeforeEach
    void createCluster() {
        cluster.host("a", 2, HOST_MIB, HostEntry.LEVEL);
        cluster.write(ClusterSetting.OVERCOMMIT.set("on"));
        cluster.vm(vm("x"), "a");
    }

    private static VmEntry vm(String name) {
        return TestCluster.entry(name, 512);
    }

    private MemoryUseEntry report(VmState vmState, long usedMib, long ageMs, String shortage) {
        MemoryMeter.Sample sample = usedMib == 0
                ? MemoryMeter.Sample.NONE
                : new MemoryMeter.Sample(usedMib << 20, Map.of("x", new VmMemory(usedMib << 20, 1 << 30)));
        VmView view = new VmView("x", vmState.label(), "", 1, 0, "", 0, "", null, null, false, 0);
        MemoryUseEntry entry = UseReport.of(cluster.clusterState(), "a", sample, Map.of("x", view), shortage, ageMs);
        cluster.write(Kind.MEMORY_USE.put("a", entry));
        return entry;
    }

    private MemoryUseEntry settledAt(long usedMib) {
        return report(VmState.RUNNING, usedMib, UseReport.SETTLE_MS, "");
    }

    private HostView host() {
        return HostView.of(cluster.clusterState()).get(0);
    }

    @Test
    void aVmCountsWithItsEstimateUntilItHasSettled() {
        report(VmState.RUNNING, 10, 0, "");
        assertEquals(RESERVE_MIB + ESTIMATE_MIB, host().usedMib());
        settledAt(10);
        assertEquals(RESERVE_MIB + 10, host().usedMib());
        cluster.vm(vm("y"), "a");
        assertEquals(RESERVE_MIB + 10 + ESTIMATE_MIB, host().usedMib(), "before the host knows the VM");
        settledAt(10);
        assertEquals(RESERVE_MIB + 10 + ESTIMATE_MIB, host().usedMib(), "before the host has started it");
    }

    @Test
    void anUnmeasuredVmCountsInFullUnlessItIsStopped() {
        assertEquals(RESERVE_MIB + FULL_MIB, host().usedMib());
        settledAt(0);
        assertEquals(RESERVE_MIB + FULL_MIB, host().usedMib());
        report(VmState.STOPPED, 0, 0, "");
        assertEquals(RESERVE_MIB, host().usedMib());
    }

    @Test
    void withoutTheSettingAReportBooksNothing() {
        settledAt(10);
        cluster.write(ClusterSetting.OVERCOMMIT.set("off"));
        assertEquals(FULL_MIB, host().usedMib());
    }

    @Test
    void aMigrationNeedsTheMeasuredUse() {
        cluster.host("b", 2, HOST_MIB, HostEntry.LEVEL);

        settledAt(300);
        assertEquals(300, Overcommit.needMib(cluster.clusterState(), vm("x"), "b"));
    }

    @Test
    void aShortageRefusesNewVmsWithTheReason() {
        report(VmState.RUNNING, 10, 0, "the machine is full");
        assertTrue(host().obstacle(PlacementRequest.of(cluster.clusterState(), vm("y"), ""))
                .orElseThrow()
                .startsWith("is short of memory (the machine is full"));
    }

    @Test
    void smallChangesAreNotWritten() {
        assertFalse(UseReport.differs(settledAt(100), settledAt(105), HOST_MIB));
        assertTrue(UseReport.differs(settledAt(100), settledAt(80), HOST_MIB));
    }

    @Test
    void aVmThatIsNewOrHasChangedByAQuarterIsWritten() {
        assertTrue(UseReport.differsInVms(null, settledAt(10)));
        assertTrue(UseReport.differsInVms(settledAt(0), settledAt(10)));
        assertFalse(UseReport.differsInVms(settledAt(200), settledAt(250)));
        assertTrue(UseReport.differsInVms(settledAt(200), settledAt(251)));
        assertTrue(UseReport.differsInVms(settledAt(200), settledAt(149)));
        assertFalse(UseReport.differsInVms(settledAt(10), settledAt(26)), "a few MiB do not matter");
    }
}

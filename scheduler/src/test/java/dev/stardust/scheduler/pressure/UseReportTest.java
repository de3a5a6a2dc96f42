package dev.stardust.scheduler.pressure;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.registry.Op;
import dev.stardust.cluster.registry.RegistryState;
import dev.stardust.cluster.registry.Txn;
import dev.stardust.scheduler.placement.Demand;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.HostEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MemoryUseEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.memory.MemoryMeter;
import dev.stardust.vm.memory.VmMemory;
import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Extras;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A host's report, and what placement makes of it. */
class UseReportTest {
    private static final int HOST_MIB = 1_000;
    private static final int RESERVE_MIB = 150;
    private static final int FULL_MIB = 512 + 3;
    private static final int ESTIMATE_MIB = 32 + 3;

    private RegistryState state = RegistryState.EMPTY;

    @BeforeEach
    void createCluster() {
        addHost("a", HostEntry.LEVEL);
        write(ClusterSetting.OVERCOMMIT.set("on"));
        place("x");
    }

    private void addHost(String name, int level) {
        HostAddress address = HostAddress.ofPortBase("127.0.0.1", 7700);
        write(
                Kind.HOSTS.put(name, new HostEntry(name, address, HOST_MIB, 2, null, false, 2, true, level)),
                Kind.ALIVE.put(name, "boot"));
    }

    private void write(Op... ops) {
        state = state.apply(1, state.index() + 1, new Txn("t" + state.index(), List.of(), List.of(ops)))
                .state();
    }

    private static VmEntry vm(String name) {
        return new VmEntry(
                new ResolvedSpec(
                        name,
                        512,
                        Cpus.ONE,
                        Boot.TEST_GUEST,
                        List.of(),
                        List.of(),
                        Extras.NONE,
                        null,
                        null,
                        null,
                        false,
                        ""),
                "d",
                "",
                null,
                null);
    }

    private void place(String name) {
        write(Kind.VMS.put(name, vm(name)), Kind.PLACEMENTS.put(name, new Placement("a", 1)));
    }

    private MemoryUseEntry report(VmState vmState, long usedMib, long ageMs, String shortage) {
        MemoryMeter.Sample sample = usedMib == 0
                ? MemoryMeter.Sample.NONE
                : new MemoryMeter.Sample(usedMib << 20, Map.of("x", new VmMemory(usedMib << 20, 1 << 30)));
        VmView view = new VmView("x", vmState.label(), "", 1, 0, "", 0, "", null, null);
        MemoryUseEntry entry = UseReport.of(Picture.of(state), "a", sample, Map.of("x", view), shortage, ageMs);
        write(Kind.MEMORY_USE.put("a", entry));
        return entry;
    }

    private MemoryUseEntry settledAt(long usedMib) {
        return report(VmState.RUNNING, usedMib, UseReport.SETTLE_MS, "");
    }

    private HostView host() {
        return HostView.of(Picture.of(state)).get(0);
    }

    @Test
    void aVmCountsWithItsEstimateUntilItHasSettled() {
        report(VmState.RUNNING, 10, 0, "");
        assertEquals(RESERVE_MIB + ESTIMATE_MIB, host().usedMib());
        settledAt(10);
        assertEquals(RESERVE_MIB + 10, host().usedMib());
        place("y");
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
        write(ClusterSetting.OVERCOMMIT.set("off"));
        assertEquals(FULL_MIB, host().usedMib());
    }

    @Test
    void aMigrationNeedsTheMeasuredUseButTheFullSizeOnAnOlderHost() {
        addHost("b", HostEntry.LEVEL);
        addHost("old", HostEntry.STORAGE_LEVEL);
        settledAt(300);
        assertEquals(300, Overcommit.needMib(Picture.of(state), vm("x"), "b"));
        assertEquals(FULL_MIB, Overcommit.needMib(Picture.of(state), vm("x"), "old"));
    }

    @Test
    void aShortageRefusesNewVmsWithTheReason() {
        report(VmState.RUNNING, 10, 0, "the machine is full");
        assertTrue(host().obstacle(Demand.of(Picture.of(state), vm("y"), ""))
                .orElseThrow()
                .startsWith("is short of memory (the machine is full"));
    }

    @Test
    void smallChangesAreNotWritten() {
        assertFalse(UseReport.differs(settledAt(100), settledAt(105), HOST_MIB));
        assertTrue(UseReport.differs(settledAt(100), settledAt(80), HOST_MIB));
    }
}

package dev.stardust.scheduler.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.vm.state.ClusterSetting;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** The fence for each length of the lease. */
class FenceCoreTest {
    @Test
    void everyAcceptedLeaseArmsTheFenceAndOutlastsALostRenewal() {
        for (int seconds = 7; seconds <= 120; seconds++) {
            TestCluster cluster = new TestCluster().write(ClusterSetting.LEASE.set(Integer.toString(seconds)));
            long leaseMs = ClusterSetting.leaseLength(cluster.state()).ttlMs();
            assertEquals(seconds * 1_000L, leaseMs);
            long leaseNs = TimeUnit.SECONDS.toNanos(seconds);
            long confirmationNs = TimeUnit.SECONDS.toNanos(1);
            FenceCore core = new FenceCore();
            core.leaseLasts(leaseMs);
            core.confirmed(leaseNs);
            assertEquals(Optional.empty(), core.next(true, leaseNs * 3 / 4), "the timers could fire before a renewal");
            assertEquals(Optional.of(true), core.next(true, leaseNs / 4 + confirmationNs), seconds + " s");
            core.written(true);
            assertTrue(core.allows(leaseNs / 2 + confirmationNs), seconds + " s");
            assertFalse(core.allows(leaseNs - FenceCore.KILL_BUDGET_NS), seconds + " s");
        }
    }

    @Test
    void settingsOutsideTheirBoundsAreRefused() {
        Map.of(
                        ClusterSetting.LEASE, List.of("0", "6", "07", "121", "1200", "-7", "7.5", "7s", ""),
                        ClusterSetting.COPIES, List.of("0", "1", "10"),
                        ClusterSetting.RESERVE, List.of("on", "rack"))
                .forEach((setting, values) -> values.forEach(value -> assertEquals(
                        ErrorCode.USAGE,
                        assertThrows(ClusterException.class, () -> setting.set(value), value)
                                .code())));
    }
}

package dev.stardust.ops.host.store;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.LowSpace;
import java.util.List;
import java.util.UUID;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class DiskSpaceCoreTest {
    private static final long MIB = 1 << 20;

    private final DiskSpaceCore core = new DiskSpaceCore("a");
    private KvState state = KvState.EMPTY;

    private void commit(Txn txn) {
        state = state.apply(1, state.index() + 1, txn).state();
    }

    private void commit(Op op) {
        commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of(op)));
    }

    private boolean isFullWith(long freeMib) {
        core.update(freeMib * MIB, 10_000 * MIB, state).ifPresent(this::commit);
        return ClusterState.of(state).full().contains("a");
    }

    @Test
    void aDiskStaysFullUntilTwiceTheReserveIsFree() {
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertEquals(
                List.of(false, true, true, false, false),
                LongStream.of(64, 63, 127, 128, 64).mapToObj(this::isFullWith).toList());
    }

    @Test
    void aFullDiskIsReportedAgainUnderANewLease() {
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertTrue(isFullWith(0));
        commit(new Op.LeaseEnd("host-a", "not renewed"));
        assertFalse(isFullWith(0));
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertTrue(isFullWith(0));
    }

    @Test
    void lowSpaceMakesGarbageCollectionUrgentUntilItHasRecovered() {
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertEquals(
                List.of(false, true, true, false, false),
                LongStream.of(1_000, 999, 1_199, 1_200, 1_000)
                        .mapToObj(freeMib -> {
                            core.updateLowSpace(freeMib * MIB, 10_000 * MIB, state)
                                    .ifPresent(this::commit);
                            return LowSpace.onAnyHost(ClusterState.of(state));
                        })
                        .toList());
    }
}

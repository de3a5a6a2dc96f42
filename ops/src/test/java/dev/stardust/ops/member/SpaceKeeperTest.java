package dev.stardust.ops.member;

import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.registry.FakeRegistry;
import java.util.List;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Picture;
import org.junit.jupiter.api.Test;
import dev.stardust.cluster.registry.Txn;
import java.util.UUID;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import java.util.stream.LongStream;
class SpaceKeeperTest {
    private static final long MIB = 1 << 20;

    private final FakeRegistry registry = new FakeRegistry();
    private long freeMib;
    private final SpaceKeeper keeper =
            new SpaceKeeper("a", registry, EventLog.inMemory(), () -> new SpaceKeeper.Space(freeMib * MIB, 10_000 * MIB));

    private void commit(Op op) {
        registry.commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of(op)));
    }

    private boolean isFullWith(long mib) {
        freeMib = mib;
        keeper.look();
        return Picture.of(registry.now()).full().contains("a");
    }

    @Test
    void aDiskIsFullFromWhereGuestsWaitUntilThereIsTwiceThat() {
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertEquals(List.of(false, true, true, false, false), LongStream.of(64, 63, 127, 128, 64).mapToObj(this::isFullWith).toList());
    }

    @Test
    void itIsSaidAgainWithANewLease() {
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertTrue(isFullWith(0));
        commit(new Op.LeaseEnd("host-a", "not renewed"));
        assertFalse(isFullWith(0));
        commit(new Op.LeaseRenew("host-a", 1_000));
        assertTrue(isFullWith(0));
    }
}

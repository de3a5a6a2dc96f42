package dev.stardust.hypervisor.virtio.blk;

import static dev.stardust.hypervisor.virtio.blk.BlockGuest.*;
import static dev.stardust.hypervisor.virtio.blk.BlockRequest.*;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.ratelimit.RateLimit;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the block device when the host's disk is full. */
class BlockSpaceTest {
    private static final int UNANSWERED = 0xff;
    private static final String SPACE = "waiting for disk space";
    private final BackendFullException full = new BackendFullException(new IOException("the disk is full"));

    private final BlockGuest guest = new BlockGuest(new BlockSettings("d", false, 2, RateLimit.NONE)).started();

    @AfterEach
    void stop() {
        guest.close();
    }

    private void secondPasses() {
        guest.nowNs += BlockedQueues.RETRY_NS;
    }

    @Test
    void blockedWriteCompletesWhenSpaceIsFree() {
        guest.memory.write(DATA, new byte[512]);
        guest.disk.failWith(full);
        assertEquals(UNANSWERED, guest.request(T_OUT, 0, 512));
        assertEquals(List.of(SPACE), guest.spaceWaits);
        secondPasses();
        guest.driver.serve(0);
        assertEquals(UNANSWERED, guest.status());
        guest.disk.failWith(null);
        secondPasses();
        guest.driver.serve(0);
        assertEquals(S_OK, guest.status());
        assertEquals(1, guest.driver.usedIndex());
        assertArrayEquals(new byte[512], Arrays.copyOf(guest.disk.bytes(), 512));
        assertEquals(List.of(SPACE, ""), guest.spaceWaits);
        assertEquals(0, guest.counted("errors"));
    }

    @Test
    void flushesDiscardsAndZeroesWaitAsWell() {
        for (int type : new int[] {T_FLUSH, T_DISCARD, T_WRITE_ZEROES}) {
            guest.disk.failWith(full);
            int before = guest.driver.usedIndex();
            assertEquals(UNANSWERED, type == T_FLUSH ? guest.request(type, 0, 0) : guest.clear(type, 0, 1, 0));
            guest.disk.failWith(null);
            secondPasses();
            guest.driver.serve(0);
            assertEquals(S_OK, guest.status());
            assertEquals(before + 1, guest.driver.usedIndex());
        }
    }

    @Test
    void repeatedNotificationsRetryOncePerSecond() {
        guest.disk.failWith(full);
        guest.request(T_OUT, 0, 512);
        guest.disk.failWith(null);
        for (int i = 0; i < 100; i++) {
            guest.driver.serve(0);
        }
        assertEquals(UNANSWERED, guest.status());
        secondPasses();
        guest.driver.serve(0);
        assertEquals(S_OK, guest.status());
    }

    @Test
    void pendingReadIsRetriedQuicklyAndReportedOnlyWhenSlow() {
        long usualNs = 2 * BlockedQueues.RETRY_NS;
        guest.disk.failWith(new BackendWaitException("waiting for a host", usualNs, new IOException("not here yet")));
        assertEquals(UNANSWERED, guest.request(T_IN, 0, 512));
        guest.nowNs += 1_000_000;
        guest.driver.serve(0);
        assertEquals(List.of(), guest.spaceWaits);
        guest.nowNs += usualNs;
        guest.driver.serve(0);
        assertEquals(List.of("waiting for a host"), guest.spaceWaits);
        guest.disk.failWith(null);
        secondPasses();
        guest.driver.serve(0);
        assertEquals(S_OK, guest.status());
        assertEquals(List.of("waiting for a host", ""), guest.spaceWaits);
    }

    @Test
    void anotherQueueIsServedMeanwhile() {
        guest.disk.failWith(full);
        guest.request(0, T_OUT, 0, 512);
        guest.disk.failWith(null);
        assertEquals(S_OK, guest.request(1, T_IN, 0, 512));
        assertEquals(List.of(SPACE), guest.spaceWaits);
    }

    @Test
    void otherErrorsReachGuest() {
        guest.disk.failWith(full);
        guest.request(T_OUT, 0, 512);
        guest.disk.failWith(new IOException("broken"));
        secondPasses();
        guest.driver.serve(0);
        assertEquals(S_IOERR, guest.status());
        assertEquals(List.of(SPACE, ""), guest.spaceWaits);
    }

    @Test
    void deviceResetClearsWait() {
        guest.disk.failWith(full);
        guest.request(T_OUT, 0, 512);
        guest.driver.writeRegister(0x70, 0);
        assertEquals(List.of(SPACE, ""), guest.spaceWaits);
    }
}

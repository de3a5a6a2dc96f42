package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests dirty tracking by hashing, the fallback for kernels that cannot track writes. */
class DirtyByHashTest {
    private static final int PAGE = DirtyBitmap.PAGE_SIZE;

    private final GuestMemory memory = GuestMemory.create(16L << 20);
    private final AtomicInteger refreshes = new AtomicInteger();
    private final DirtyByHash log = new DirtyByHash(memory, Blake3::hashPages, refreshes::incrementAndGet);

    @AfterEach
    void close() {
        log.close();
        memory.close();
    }

    private List<Long> collected(boolean running) {
        DirtyBitmap pages = DirtyBitmap.forBytes(memory.sizeBytes());
        log.collect(pages, running);
        return LongStream.range(0, pages.pages()).filter(pages::get).boxed().toList();
    }

    @Test
    void reportsChangedPagesOfARunningGuest() {
        memory.putU8(3L * PAGE, 1);
        memory.putU8(700L * PAGE, 1);
        assertEquals(List.of(3L, 700L), collected(true));
        memory.putU8(700L * PAGE + 9, 1);
        assertEquals(List.of(700L), collected(true));
        assertEquals(List.of(), collected(true));
        assertEquals(3, refreshes.get());
    }

    @Test
    void reportsAllTouchedPagesOfAPausedGuest() {
        memory.putU8(3L * PAGE, 1);
        memory.putU8(5L * PAGE, 1);
        assertEquals(List.of(3L, 5L), collected(true));
        assertEquals(PAGE, memory.discard(3L * PAGE, PAGE));
        memory.putU8(9L * PAGE, 1);
        assertEquals(List.of(3L, 5L, 9L), collected(false));
    }
}

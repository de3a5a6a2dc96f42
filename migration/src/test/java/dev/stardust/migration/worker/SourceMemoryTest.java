package dev.stardust.migration.worker;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.migration.page.KeyedHasher;
import dev.stardust.migration.page.PageCompression;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.page.PageRange;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Sends the RAM of a machine whose pages read as zeros until they are loaded. */
class SourceMemoryTest {
    private static final int PAGES = 2048;

    private final GuestMemory memory = GuestMemory.create((long) PAGES * DirtyBitmap.PAGE_SIZE);
    private final PageEncoder encoder = new PageEncoder(
            PageRange.of(memory),
            null,
            KeyedHasher.random(),
            PageCompression.LINES,
            PageEncoder.MAX_FRAME_BYTES,
            (frame, offset, length) -> {});
    private final SourceMemory source = new SourceMemory(lazyMachine(), encoder, allPages(), 0);
    private int loads;

    private LocalMachine lazyMachine() {
        return (LocalMachine) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LocalMachine.class}, (self, method, args) -> {
                    if (method.getName().equals("load")) {
                        load((long) args[0], (long) args[1]);
                    }
                    return switch (method.getName()) {
                        case "memory" -> memory;
                        case "logsByHash" -> false;
                        default -> null;
                    };
                });
    }

    private void load(long first, long count) {
        loads++;
        for (long page = first; page < first + count; page++) {
            memory.write(
                    page * DirtyBitmap.PAGE_SIZE,
                    ByteBuffer.allocate(Long.BYTES).putLong(page + 1).array());
        }
    }

    private static DirtyBitmap allPages() {
        DirtyBitmap pages = new DirtyBitmap(PAGES);
        pages.setAll();
        return pages;
    }

    @AfterEach
    void close() {
        encoder.close();
        memory.close();
    }

    @Test
    void aLastRoundWithoutAnEarlierRoundLoadsItsPages() {
        source.sendDirty();

        assertEquals(PAGES, encoder.endRound(1, true).sentPages());
    }

    @Test
    void fragmentedFreePagesAreSkippedWithOneRequestForEachSlice() {
        ByteBuffer runs = ByteBuffer.allocate(PAGES * Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        for (int page = 0; page < PAGES; page += 2) {
            runs.putInt(page).putInt(1);
        }
        source.markFree(runs.array());

        source.sendFirstRound();

        assertEquals(PAGES / 2, encoder.endRound(1, false).sentPages());
        assertEquals(2, loads);
    }
}

package dev.stardust.vm.worker.qemu;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The balloon of a QEMU whose RAM is a private mapping of a base. A small program stands in for QEMU. */
class CloneBalloonTest {
    private static final int PAGE = DirtyBitmap.PAGE_SIZE;
    private static final int SIZE = 16 << 20;
    private static final byte[] CONTENT = new byte[SIZE];

    @TempDir
    static Path dir;

    private static Path base;

    @BeforeAll
    static void build() throws Exception {
        Arrays.fill(CONTENT, 0, PAGE, (byte) 7);
        Arrays.fill(CONTENT, 2 * PAGE, 3 * PAGE, (byte) 7);
        base = Files.write(dir.resolve("base.mem"), CONTENT);
        Path source =
                Path.of(CloneBalloonTest.class.getResource("/guests/discard.c").toURI());
        output(new ProcessBuilder("gcc", "-o", "discard", source.toString()));
    }

    private static String output(ProcessBuilder builder) throws Exception {
        Process process =
                builder.directory(dir.toFile()).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, process.waitFor(), output);
        return output.strip();
    }

    private static String discard(int fill, int pagesAtOnce) throws Exception {
        ProcessBuilder builder = new ProcessBuilder(dir.resolve("discard").toString(), "" + fill, "" + pagesAtOnce);
        builder.environment().putAll(Preload.environment(dir, base, null));
        String pages = output(builder);
        assertArrayEquals(CONTENT, Files.readAllBytes(base), "the base has changed");
        return pages;
    }

    @Test
    void pagesInTheBalloonAreFreed() throws Exception {
        assertEquals("7 0 7 0", discard(1, 1));
        assertEquals("7 0 7 0", discard(0, 1));
    }

    @Test
    void reportedFreePagesAreFreed() throws Exception {
        assertEquals("7 0 7 0", discard(1, 4));
    }

    @Test
    void reportedPagesThatTheGuestHasZeroedStayZero() throws Exception {
        assertEquals("0+ 0 0+ 0", discard(0, 4));
    }

    @Test
    void aDroppedPageIsCopiedAgainForSnapshotsAndMigrations() throws Exception {
        MemoryLayout layout = MemoryLayout.of(SIZE);
        try (GuestMemory guest = GuestMemory.fromBase(base, layout);
                GuestMemory view = GuestMemory.fromBase(Files.copy(base, dir.resolve("view.mem")), layout)) {
            BasePages pages = new BasePages(base, view, ProcessHandle.current().pid());
            pages.configure(SIZE, true);
            guest.putU8(PAGE, 9);
            pages.refresh();
            assertEquals(9, view.getU8(PAGE));

            assertEquals(PAGE, guest.release(PAGE, PAGE));
            DirtyBitmap written = DirtyBitmap.forBytes(SIZE);
            pages.refresh(written);
            assertEquals(0, view.getU8(PAGE));
            assertEquals(1, written.nextSet(0));

            written.clear();
            pages.refresh(written);
            assertEquals(0, written.cardinality());
        }
    }
}

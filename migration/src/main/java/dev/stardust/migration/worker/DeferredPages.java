package dev.stardust.migration.worker;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.migration.page.PageFrameException;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.io.IOException;
import java.nio.file.Path;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** The pages that a post-copy migration leaves on the source at the pause, as a bitmap in parts. Not thread-safe. */
final class DeferredPages {
    /** Covers 128 MiB. A part without pages is not sent. */
    private static final int PART_BYTES = 4096;

    private final byte[] bitmap;

    DeferredPages(int pages) {
        bitmap = new byte[pages / Byte.SIZE];
    }

    static void send(DirtyBitmap pages, StreamOut out) {
        UnsafeBuffer part = new UnsafeBuffer(new byte[PART_BYTES]);
        for (long page = pages.nextSet(0); page >= 0; ) {
            long offset = page / Byte.SIZE / PART_BYTES * PART_BYTES;
            int length = (int) Math.min(PART_BYTES, pages.pages() / Byte.SIZE - offset);
            part.setMemory(0, length, (byte) 0);
            for (; page >= 0 && page / Byte.SIZE < offset + PART_BYTES; page = pages.nextSet(page + 1)) {
                int at = (int) (page / Byte.SIZE - offset);
                part.putByte(at, (byte) (part.getByte(at) | 1 << page % Byte.SIZE));
            }
            out.deferred(offset, part, length);
        }
    }

    void add(long offset, DirectBuffer part, int at, int length) {
        if (length < 0 || offset < 0 || offset > bitmap.length - length) {
            throw new PageFrameException("the source has deferred pages outside of the memory");
        }
        part.getBytes(at, bitmap, (int) offset, length);
    }

    /** Hands the list to the node, which then fetches the pages and lets the machine access all others. */
    void publish(Path directory) throws IOException {
        Path list = directory.resolve(CreateMachine.DEFERRED_PAGES);
        AtomicWrite.to(list).viaSuffix(".new").write(bitmap);
    }
}

package dev.stardust.migration.page;

import java.nio.ByteBuffer;
import java.util.Random;
import org.agrona.BufferUtil;
import org.agrona.concurrent.UnsafeBuffer;

/** Native pages for tests, freed with their buffer. */
final class TestPages {
    final UnsafeBuffer buffer;
    final PageRange range;

    TestPages(int pages) {
        ByteBuffer bytes = BufferUtil.allocateDirectAligned(pages * Pages.SIZE, Pages.SIZE);
        this.buffer = new UnsafeBuffer(bytes);
        this.range = new PageRange(buffer.addressOffset(), pages);
    }

    byte[] page(int number) {
        byte[] page = new byte[Pages.SIZE];
        buffer.getBytes(number * Pages.SIZE, page);
        return page;
    }

    void put(int number, byte[] page) {
        buffer.putBytes(number * Pages.SIZE, page);
    }

    byte[] all() {
        byte[] all = new byte[buffer.capacity()];
        buffer.getBytes(0, all);
        return all;
    }

    /** Writes a random kind of page: zero, base, duplicate, half random or random. */
    void write(Random random, int number, TestPages base) {
        switch (random.nextInt(6)) {
            case 0 -> put(number, new byte[Pages.SIZE]);
            case 1 -> put(number, base == null ? new byte[Pages.SIZE] : base.page(number));
            case 2 -> put(number, bytes(new Random(random.nextInt(5)), Pages.SIZE));
            case 3 -> put(number, bytes(random, Pages.SIZE / 2));
            case 4 -> buffer.putByte(number * Pages.SIZE + random.nextInt(Pages.SIZE), (byte) random.nextInt());
            default -> put(number, bytes(random, Pages.SIZE));
        }
    }

    private static byte[] bytes(Random random, int length) {
        byte[] some = new byte[length];
        random.nextBytes(some);
        byte[] page = new byte[Pages.SIZE];
        System.arraycopy(some, 0, page, 0, length);
        return page;
    }
}

package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.memory.SharedWindow;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Random;
import org.agrona.concurrent.UnsafeBuffer;

/** A test guest whose RAM is surrounded by writable canary areas, which reveal out-of-bounds writes. */
final class HostileCage implements AutoCloseable {
    static final int RAM_BYTES = 1 << 20;

    private static final long WINDOW = 1L << 31;
    private static final int PROT_READ_WRITE = 3;
    private static final byte CANARY = (byte) 0xc5;

    /** A device that wrote to this read-only window would crash the test. */
    private final SharedWindow window = new SharedWindow(WINDOW, RAM_BYTES);

    private final GuestMemory memory;
    private final HostileSubject subject;
    private final TestGuest guest;

    /**
     * Creates the guest.
     *
     * @param base the initial RAM content, or null for zeros
     */
    HostileCage(HostileSubject.Factory factory, Path base) throws Exception {
        memory = open(base);
        for (long guard : guards()) {
            Libc.check(Libc.C.mprotect(guard, GuestMemory.GUARD_BYTES, PROT_READ_WRITE), "mprotect");
            Libc.C.memset(guard, CANARY, GuestMemory.GUARD_BYTES);
        }
        memory.addWindow(window);
        subject = factory.open(memory);
        guest = new TestGuest(subject.device(), memory);
    }

    private static GuestMemory open(Path base) throws IOException {
        return base == null ? GuestMemory.create(RAM_BYTES) : GuestMemory.fromBase(base, MemoryLayout.of(RAM_BYTES));
    }

    GuestMemory memory() {
        return memory;
    }

    HostileSubject subject() {
        return subject;
    }

    TestGuest guest() {
        return guest;
    }

    private long[] guards() {
        return new long[] {memory.address() - GuestMemory.GUARD_BYTES, memory.address() + RAM_BYTES};
    }

    void expectCanariesAlive() {
        byte[] found = new byte[GuestMemory.GUARD_BYTES];
        byte[] intact = new byte[found.length];
        Arrays.fill(intact, CANARY);
        for (long guard : guards()) {
            new UnsafeBuffer(guard, found.length).getBytes(0, found);
            int written = Arrays.mismatch(intact, found);
            HostileSubject.expect(written < 0, "byte " + written + " of a guard was written");
        }
    }

    /** Returns a random number that is likely to break bounds checks. */
    static long number(Random random) {
        return switch (random.nextInt(9)) {
            case 0 -> random.nextInt(16);
            case 1 -> random.nextInt(RAM_BYTES);
            case 2 -> RAM_BYTES - random.nextInt(64);
            case 3 -> random.nextLong();
            case 4 -> -random.nextInt(64);
            case 5 -> 1L << random.nextInt(64);
            case 6 -> random.nextInt(RAM_BYTES) & ~15;
            case 7 ->
                WINDOW + (random.nextBoolean() ? random.nextInt(RAM_BYTES) & ~15 : RAM_BYTES - random.nextInt(64));
            default -> (1L << random.nextInt(64)) - 1;
        };
    }

    /** Returns RAM content for use as a base. */
    static byte[] someContent() {
        byte[] content = new byte[RAM_BYTES];
        Arrays.fill(content, (byte) 0x5b);
        return content;
    }

    @Override
    public void close() throws IOException {
        guest.close();
        subject.close();
        memory.close();
        window.close();
    }
}

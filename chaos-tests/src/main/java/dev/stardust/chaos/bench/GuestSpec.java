package dev.stardust.chaos.bench;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Random;

/** Defines the guest (memory, disk and workload) that all migration and snapshot benchmarks use. */
final class GuestSpec {
    static final int MEMORY_MIB = 256;
    static final int DISK_MIB = 64;
    static final int HEARTBEAT_MS = 200;

    private static final String KERNEL = "/dev/stardust/hypervisor/guest/test-guest.elf";
    private static final int DISK_SEED = 7;
    private static final int RUN_BYTES = 256 << 10;

    private GuestSpec() {}

    /** The command line of a busy guest. It uses 128 MiB, and rewrites 32 MiB of that at 100 MiB/s. */
    static String commandLine(long seed) {
        return commandLine(seed, true);
    }

    /** An idle guest fills as much memory as a busy one, but then only watches the clock. */
    static String commandLine(long seed, boolean busy) {
        return "fill_mib=96 ws_mib=32 " + (busy ? "rate_mibs=100 disk_kibs=256" : "rate_mibs=0")
                + " random_pct=50 hb_ms=" + HEARTBEAT_MS + " tick_us=1000 seed=" + seed;
    }

    /** Copies the test guest out of the class path. */
    static void writeKernel(Path file) throws IOException {
        try (InputStream in = GuestSpec.class.getResourceAsStream(KERNEL)) {
            if (in == null) {
                throw new IOException(KERNEL + " is not on the class path");
            }
            Files.copy(in, file);
        }
    }

    /** Writes a deterministic disk image in which random data and zeros alternate. */
    static void writeDisk(Path file) throws IOException {
        Random random = new Random(DISK_SEED);
        byte[] run = new byte[RUN_BYTES];
        try (FileChannel disk = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            for (long at = 0; at < (long) DISK_MIB << 20; at += 2 * RUN_BYTES) {
                random.nextBytes(run);
                disk.write(ByteBuffer.wrap(run), at);
            }
            disk.write(ByteBuffer.allocate(1), ((long) DISK_MIB << 20) - 1);
        }
    }
}

package dev.stardust.vm.memory;

import dev.stardust.hypervisor.libc.Libc;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads the memory counters that Linux keeps. */
final class KernelCounters {
    /** From x86-64's {@code asm/unistd_64.h} and {@code asm/stat.h}. */
    private static final int SYS_STAT = 4;

    private static final int STAT_BYTES = 144;
    private static final int BLOCKS_AT = 64;
    private static final int BLOCK_BYTES = 512;
    private static final int PATH_BYTES = 64;
    private static final ByteBuffer STAT =
            ByteBuffer.allocateDirect(STAT_BYTES + PATH_BYTES).order(ByteOrder.LITTLE_ENDIAN);

    private KernelCounters() {}

    static Path of(long pid, String file) {
        return Path.of("/proc", Long.toString(pid), file);
    }

    /** Adds up lines such as {@code RssAnon: 4 kB} or {@code active_file 4096}, in bytes. */
    static long sum(Path file, String... fields) throws IOException {
        long bytes = 0;
        for (String line : Files.readAllLines(file, StandardCharsets.ISO_8859_1)) {
            for (String field : fields) {
                if (line.startsWith(field)) {
                    long number = Long.parseLong(
                            line.substring(field.length()).replace("kB", "").strip());
                    bytes += line.endsWith("kB") ? number << 10 : number;
                }
            }
        }
        return bytes;
    }

    /** Returns the bytes allocated to an open file of a process, or 0 if it is closed. Java's attributes lack them. */
    static synchronized long allocated(long pid, int fd) {
        STAT.put(STAT_BYTES, (of(pid, "fd/" + fd) + "\0").getBytes(StandardCharsets.US_ASCII));
        long at = Libc.address(STAT);
        return Libc.C.syscall(SYS_STAT, at + STAT_BYTES, at, 0, 0, 0, 0) < 0
                ? 0
                : STAT.getLong(BLOCKS_AT) * BLOCK_BYTES;
    }
}

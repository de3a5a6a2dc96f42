package dev.stardust.chaos.linux;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;

/** Reads the numbers of the physical pages that a process maps. Needs root. */
final class PageFrames {
    private static final int PAGE_SHIFT = 12;
    private static final long FRAME_MASK = (1L << 55) - 1;

    private PageFrames() {}

    /** Returns the present pages of all read-only shared mappings. */
    static Set<Long> readOnlyShared(ProcessHandle process) throws IOException {
        Set<Long> frames = new HashSet<>();
        try (RandomAccessFile pagemap = new RandomAccessFile("/proc/" + process.pid() + "/pagemap", "r")) {
            for (String line : Files.readAllLines(Path.of("/proc/" + process.pid() + "/maps"))) {
                if (line.contains(" r--s ")) {
                    String[] range = line.split("[- ]", 3);
                    long first = Long.parseUnsignedLong(range[0], 16) >>> PAGE_SHIFT;
                    long end = Long.parseUnsignedLong(range[1], 16) >>> PAGE_SHIFT;
                    byte[] bytes = new byte[(int) (end - first) * Long.BYTES];
                    pagemap.seek(first * Long.BYTES);
                    pagemap.readFully(bytes);
                    for (ByteBuffer entries = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
                            entries.hasRemaining(); ) {
                        long entry = entries.getLong();
                        if (entry < 0) { // The highest bit marks a present page.
                            frames.add(entry & FRAME_MASK);
                        }
                    }
                }
            }
        }
        return frames;
    }
}

package dev.stardust.hypervisor.platform;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.zip.CRC32C;

/**
 * The file beside a {@link SerialLog} that records when its bytes were written; see {@code docs/internals/formats-vmm.md}. It is
 * never synced: a lost or damaged mark only makes the times coarser.
 */
public final class SerialLogTimes {
    /** A mark covers the output of this many milliseconds. */
    static final long RESOLUTION_MS = 100;

    private static final byte[] HEADER = "stardust-times1\n".getBytes(StandardCharsets.US_ASCII);
    private static final int MARK_BYTES = 16;
    private static final int CHECKED_BYTES = 12;
    private static final int MAX_MARKS = SerialLog.LIMIT / MARK_BYTES;

    private final Path file;

    private record Mark(long atMs, int offset) {}

    /** The times of the given log. */
    public SerialLogTimes(Path log) {
        file = log.resolveSibling(log.getFileName() + ".times");
    }

    public Path file() {
        return file;
    }

    /** Records that output from {@code offset} on is written at {@code atMs}. Reopens the file each time, because a migration replaces it. */
    void mark(long atMs, long offset) throws IOException {
        long end;
        try (FileChannel out = FileChannel.open(file, CREATE, WRITE)) {
            end = out.size() / MARK_BYTES * MARK_BYTES; // Overwrites a torn mark.
            ByteBuffer bytes = encode(end == 0, List.of(new Mark(atMs, (int) offset)));
            while (bytes.hasRemaining()) {
                end += out.write(bytes, end);
            }
        }
        if (end / MARK_BYTES > MAX_MARKS) {
            List<Mark> marks = read();
            replace(marks.subList(marks.size() / 2, marks.size()));
        }
    }

    /** Adjusts the marks after the first {@code bytes} bytes were removed from the log. */
    void dropFirst(long bytes) throws IOException {
        List<Mark> kept = new ArrayList<>();
        for (Mark mark : read()) {
            if (mark.offset() <= bytes) {
                kept.clear();
            }
            kept.add(new Mark(mark.atMs(), (int) Math.max(0, mark.offset() - bytes)));
        }
        replace(kept);
    }

    /**
     * The offset of the first output that may have been written at or after {@code sinceMs}; empty if no times are
     * recorded.
     *
     * @param logBytes the size of the log, read before this call
     */
    public OptionalLong offsetSince(long sinceMs, long logBytes) throws IOException {
        List<Mark> marks = read();
        for (int i = 0; i < marks.size(); i++) {
            if (marks.get(i).atMs() + RESOLUTION_MS > sinceMs) {
                // Output before the first mark has no known time, so it may be recent too.
                return OptionalLong.of(i == 0 ? 0 : Math.min(marks.get(i).offset(), logBytes));
            }
        }
        return marks.isEmpty() && logBytes > 0 ? OptionalLong.empty() : OptionalLong.of(logBytes);
    }

    /** Returns the time of the output from each marked offset on, in milliseconds. */
    public NavigableMap<Long, Long> byOffset() throws IOException {
        NavigableMap<Long, Long> times = new TreeMap<>();
        read().forEach(mark -> times.put((long) mark.offset(), mark.atMs()));
        return times;
    }

    private List<Mark> read() throws IOException {
        byte[] bytes;
        try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
            bytes = in.readNBytes((MAX_MARKS + 1) * MARK_BYTES);
        } catch (NoSuchFileException e) {
            return List.of();
        }
        if (bytes.length >= HEADER.length && !Arrays.equals(bytes, 0, HEADER.length, HEADER, 0, HEADER.length)) {
            throw new IOException(file + " is damaged or has an unknown version: delete it to record times again");
        }
        List<Mark> marks = new ArrayList<>();
        ByteBuffer all = ByteBuffer.wrap(bytes);
        for (int at = HEADER.length; at + MARK_BYTES <= bytes.length; at += MARK_BYTES) {
            Mark mark = new Mark(all.getLong(at), all.getInt(at + Long.BYTES));
            if (all.getInt(at + CHECKED_BYTES) == checksum(bytes, at) && mark.offset() >= 0) {
                marks.add(mark);
            }
        }
        return marks;
    }

    private void replace(List<Mark> marks) throws IOException {
        Path next = Files.write(
                file.resolveSibling(file.getFileName() + ".new"),
                encode(true, marks).array());
        Files.move(next, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
    }

    private static ByteBuffer encode(boolean withHeader, List<Mark> marks) {
        ByteBuffer bytes = ByteBuffer.allocate((withHeader ? HEADER.length : 0) + marks.size() * MARK_BYTES);
        if (withHeader) {
            bytes.put(HEADER);
        }
        for (Mark mark : marks) {
            int at = bytes.position();
            bytes.putLong(mark.atMs()).putInt(mark.offset()).putInt(checksum(bytes.array(), at));
        }
        return bytes.flip();
    }

    private static int checksum(byte[] bytes, int at) {
        CRC32C crc = new CRC32C();
        crc.update(bytes, at, CHECKED_BYTES);
        return (int) crc.getValue();
    }
}

package dev.stardust.hypervisor.platform;

import dev.stardust.hypervisor.console.ConsoleBackend;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Set;
import java.util.function.LongSupplier;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Appends a guest's serial output to a log file. Output is written at each newline, when the buffer is full and on
 * {@link #flush()}. When the file exceeds its size limit, it is atomically replaced by its newer half, starting at a
 * line boundary.
 *
 * <p>A full disk must not affect the guest, so output that cannot be written is dropped and the error is logged once.
 * As a console backend, this class provides no input.
 */
public final class SerialLog implements ConsoleBackend {
    /** The maximum log file size in bytes. */
    public static final int LIMIT = 4 << 20;

    /** The largest limit that {@link #setLimit} accepts. */
    public static final int MAX_LIMIT = 256 << 20;

    /** A rotation drops the rest of a cut line if it ends within this distance. */
    private static final int LINE_SEARCH_BYTES = 64 << 10;

    private static final Logger LOG = LoggerFactory.getLogger(SerialLog.class);
    private static final Set<StandardOpenOption> APPEND =
            Set.of(StandardOpenOption.CREATE, StandardOpenOption.WRITE, StandardOpenOption.APPEND);

    private final Path path;
    private final int limit;
    private final ByteBuffer buffer = ByteBuffer.allocateDirect(4096);
    private final LongSupplier clockMs;

    /** Null if the log is a device. */
    private final SerialLogTimes times;

    private long markedMs;
    private FileChannel file;
    private long size;
    private boolean failing;

    /**
     * Opens or creates the file.
     *
     * @throws UncheckedIOException if it cannot be opened for writing
     */
    public SerialLog(Path path) {
        this(path, limitOf(path), System::currentTimeMillis);
    }

    private static Path limitFile(Path log) {
        return log.resolveSibling(log.getFileName() + ".limit");
    }

    /** Sets the limit of a log for its next writer. */
    public static void setLimit(Path log, int bytes) throws IOException {
        Files.deleteIfExists(limitFile(log)); // The worker may have put a link there.
        if (bytes != LIMIT) {
            Files.writeString(limitFile(log), Integer.toString(bytes), StandardOpenOption.CREATE_NEW);
        }
    }

    private static int limitOf(Path log) {
        try {
            return Math.min(MAX_LIMIT, Integer.parseInt(Files.readString(limitFile(log))));
        } catch (IOException | NumberFormatException none) {
            return LIMIT;
        }
    }

    SerialLog(Path path, int limit, LongSupplier clockMs) {
        this.clockMs = clockMs;
        this.path = path;
        this.limit = limit;
        try {
            open();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot open the serial log " + path + ": " + e.getMessage(), e);
        }
        times = Files.isRegularFile(path) ? new SerialLogTimes(path) : null;
    }

    @Override
    public synchronized void output(byte value) {
        buffer.put(value);
        if (value == '\n' || !buffer.hasRemaining()) {
            flush();
        }
    }

    @Override
    public synchronized void output(DirectBuffer from, int offset, int length) {
        boolean endsLine = false;
        for (int i = 0; i < length; i++) {
            byte value = from.getByte(offset + i);
            endsLine |= value == '\n';
            if (!buffer.put(value).hasRemaining()) {
                flush();
            }
        }
        if (endsLine) {
            flush();
        }
    }

    @Override
    public int input(MutableDirectBuffer into, int offset, int length) {
        return 0;
    }

    @Override
    public void onInput(Runnable listener) {
        // A log provides no input.
    }

    @Override
    public synchronized void flush() {
        if (buffer.position() == 0) {
            return;
        }
        buffer.flip();
        markTime();
        try {
            while (buffer.hasRemaining()) {
                file.write(buffer);
            }
            // Read the size again, because a migration may have added the previous host's output to the file.
            size = file.size();
            if (size > limit) {
                keepNewerHalf();
            }
            failing = false;
        } catch (IOException e) {
            if (!failing) {
                failing = true;
                LOG.warn("dropping the guest's serial output: cannot write {}: {}", path, e.toString());
            }
        } finally {
            buffer.clear();
        }
    }

    private void markTime() {
        long nowMs = clockMs.getAsLong();
        if (times != null && Math.abs(nowMs - markedMs) >= SerialLogTimes.RESOLUTION_MS) {
            markedMs = nowMs;
            try {
                times.mark(nowMs, file.size());
            } catch (IOException e) {
                LOG.debug("cannot record the time of serial output", e); // The output itself may still fit.
            }
        }
    }

    private void open() throws IOException {
        file = FileChannel.open(path, APPEND);
        size = file.size();
    }

    private void keepNewerHalf() throws IOException {
        Path rest = path.resolveSibling(path.getFileName() + ".new");
        long dropped;
        try (FileChannel old = FileChannel.open(path, StandardOpenOption.READ);
                FileChannel out = FileChannel.open(
                        rest,
                        StandardOpenOption.CREATE,
                        StandardOpenOption.WRITE,
                        StandardOpenOption.TRUNCATE_EXISTING)) {
            dropped = keptFrom(old, limit);
            ByteBuffer part = ByteBuffer.allocate(LINE_SEARCH_BYTES);
            for (old.position(dropped); old.read(part.clear()) > 0; ) {
                for (part.flip(); part.hasRemaining(); ) {
                    out.write(part);
                }
            }
        }
        Files.move(rest, path, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
        FileChannel old = file;
        open();
        old.close();
        if (times != null) {
            times.dropFirst(dropped);
        }
    }

    /** Returns the offset in a full log at which its successor starts. */
    public static long keptFrom(FileChannel full, int limit) throws IOException {
        long from = Math.max(0, full.size() - limit / 2);
        ByteBuffer start = ByteBuffer.allocate(LINE_SEARCH_BYTES);
        while (start.hasRemaining() && full.read(start, from + start.position()) > 0) {}
        for (int i = 0; i < start.position(); i++) {
            if (start.get(i) == '\n') {
                return from + i + 1;
            }
        }
        return from;
    }

    @Override
    public synchronized void close() {
        flush();
        try {
            file.close();
        } catch (IOException e) {
            LOG.warn("cannot close the serial log {}: {}", path, e.toString());
        }
    }
}

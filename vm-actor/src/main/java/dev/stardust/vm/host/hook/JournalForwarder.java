package dev.stardust.vm.host.hook;

import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.UnixDatagrams;
import dev.stardust.hypervisor.platform.SerialLog;
import dev.stardust.hypervisor.platform.SerialLogTimes;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the new lines of a VM's log to systemd-journald, in its native protocol. A file beside the log holds the position, so a
 * restarted node continues there. Blocks, and is not thread-safe.
 */
final class JournalForwarder {
    private static final Logger LOG = LoggerFactory.getLogger(JournalForwarder.class);

    /** A longer line is split. */
    private static final int PART_BYTES = 32 << 10;

    /** Keeps one guest from holding up the others. */
    private static final int PARTS_AT_ONCE = 16;

    private final Path socket;
    private final Path log;
    private final Path cursor;
    private final int limit;
    private final byte[] fields;
    private final Long sinceMs;
    private FileChannel file;
    private Object key;
    private long position;

    /**
     * @param limit the size at which the log is rotated
     * @param sinceMs where to start in a log that came from another host, or null
     */
    JournalForwarder(Path socket, Path log, int limit, String vm, String deployment, Long sinceMs) {
        this.socket = socket;
        this.log = log;
        this.limit = limit;
        this.sinceMs = sinceMs;
        cursor = log.resolveSibling(log.getFileName() + ".journal");
        fields = ("SYSLOG_IDENTIFIER=" + vm + "\nSTARDUST_VM=" + vm
                        + (deployment.isEmpty() ? "" : "\nSTARDUST_DEPLOYMENT=" + deployment)
                        + "\nPRIORITY=6\nMESSAGE=")
                .getBytes(StandardCharsets.UTF_8);
    }

    /** Returns false once the log is gone. After a failure, the next call sends the same lines. */
    boolean sendNew() {
        try {
            Object now = Files.readAttributes(log, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                    .fileKey();
            if (file == null) {
                open(now, start());
            }
            if (send() && !now.equals(key)) {
                open(now, Math.max(0, position - SerialLog.keptFrom(file, limit)));
                send();
            }
        } catch (NoSuchFileException e) {
            closeFile();
            return false;
        } catch (IOException | NativeException e) {
            LOG.debug("cannot send {} to the journal", log, e);
        }
        return true;
    }

    private long start() throws IOException {
        if (sinceMs != null) {
            return new SerialLogTimes(log).offsetSince(sinceMs, Files.size(log)).orElse(0);
        }
        try (InputStream in = Files.newInputStream(cursor, LinkOption.NOFOLLOW_LINKS)) {
            byte[] stored = in.readNBytes(Long.BYTES);
            return stored.length < Long.BYTES ? 0 : ByteBuffer.wrap(stored).getLong();
        } catch (NoSuchFileException e) {
            return 0;
        }
    }

    private void open(Object newKey, long from) throws IOException {
        closeFile();
        file = FileChannel.open(log, StandardOpenOption.READ, LinkOption.NOFOLLOW_LINKS);
        key = newKey;
        position = from < 0 || from > file.size() ? 0 : from;
    }

    /** Returns whether no whole line is left. */
    private boolean send() throws IOException {
        if (position >= file.size()) {
            return true;
        }
        long before = position;
        try (UnixDatagrams journal = new UnixDatagrams(socket, fields.length + PART_BYTES + 1)) {
            for (int parts = 0; parts < PARTS_AT_ONCE; parts++) {
                if (!sendPart(journal)) {
                    return true;
                }
            }
            return false;
        } finally {
            if (position != before) {
                try (FileChannel out = FileChannel.open(
                        cursor, StandardOpenOption.CREATE, StandardOpenOption.WRITE, LinkOption.NOFOLLOW_LINKS)) {
                    out.write(ByteBuffer.allocate(Long.BYTES).putLong(0, position));
                }
            }
        }
    }

    private boolean sendPart(UnixDatagrams journal) throws IOException {
        ByteBuffer part = ByteBuffer.allocate(PART_BYTES);
        int length = file.read(part, position);
        int start = 0;
        for (int i = 0; i < length; i++) {
            boolean endsLine = part.get(i) == '\n';
            if (endsLine || i - start == PART_BYTES - 1) {
                int end = !endsLine ? i + 1 : i > start && part.get(i - 1) == '\r' ? i - 1 : i;
                // The text has no line break, so it cannot add a field.
                journal.send(ByteBuffer.allocate(fields.length + end - start + 1)
                        .put(fields)
                        .put(part.array(), start, end - start)
                        .put((byte) '\n')
                        .array());
                position += i + 1 - start;
                start = i + 1;
            }
        }
        return start > 0;
    }

    void close() {
        sendNew();
        closeFile();
    }

    private void closeFile() {
        try {
            if (file != null) {
                file.close();
            }
        } catch (IOException e) {
            LOG.debug("cannot close {}", log, e);
        }
        file = null;
    }
}

package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;
import org.apache.commons.compress.archivers.tar.TarConstants;

/** Writes the entries of a copy as a tar stream. Names are handled as ISO 8859-1, which preserves every byte. */
final class TarTarget {
    private static final int MODES = 07777;

    /** The limit for a file that reports a size of 0 but has content, like those in /proc. */
    private static final int MOST_UNTOLD_BYTES = 64 << 20;

    private final OutputStream out;
    private final TarArchiveOutputStream tar;
    private TarArchiveEntry file;
    private long left;

    /** Buffers a file that reported a size of 0, because the tar header needs the real size. */
    private ByteArrayOutputStream untold;

    TarTarget(OutputStream out) {
        this.out = out;
        tar = new TarArchiveOutputStream(out, StandardCharsets.ISO_8859_1.name());
        tar.setLongFileMode(TarArchiveOutputStream.LONGFILE_GNU);
        tar.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_STAR);
    }

    void put(ArchiveRecord record) throws IOException {
        switch (record.type()) {
            case ArchiveRecord.ENTRY -> entry(ArchiveEntry.of(record));
            case ArchiveRecord.DATA -> data(record.payload());
            case ArchiveRecord.HOLE -> {
                long zeros = Math.min(left, record.length());
                ContentTarget.zeros(tar, zeros);
                left -= zeros;
            }
            default -> {
                endFile();
                tar.finish();
                out.flush();
            }
        }
    }

    private void entry(ArchiveEntry entry) throws IOException {
        endFile();
        if (entry.isDirectory() && entry.again()) {
            return;
        }
        String name = text(entry.path());
        TarArchiveEntry next = entry.isDirectory()
                ? new TarArchiveEntry(name + "/")
                : entry.isLink()
                        ? new TarArchiveEntry(name, TarConstants.LF_SYMLINK)
                        : entry.same() != null
                                ? new TarArchiveEntry(name, TarConstants.LF_LINK)
                                : new TarArchiveEntry(name);
        if (entry.isLink() || entry.same() != null) {
            next.setLinkName(text(entry.isLink() ? entry.link() : entry.same()));
        }
        next.setMode(entry.mode() & MODES);
        next.setIds((int) Math.max(0, entry.owner()), (int) Math.max(0, entry.group()));
        next.setModTime(entry.seconds() * 1000);
        if (entry.isFile() && entry.same() == null) {
            file = next;
            left = entry.size();
            untold = left == 0 ? new ByteArrayOutputStream() : null;
            if (left > 0) {
                next.setSize(left);
                tar.putArchiveEntry(next);
            }
        } else {
            tar.putArchiveEntry(next);
            tar.closeArchiveEntry();
        }
    }

    private static String text(byte[] name) {
        return new String(name, StandardCharsets.ISO_8859_1);
    }

    /** A file that grew during the copy is truncated to its reported size. */
    private void data(byte[] bytes) throws IOException {
        if (untold != null) {
            if (untold.size() + bytes.length > MOST_UNTOLD_BYTES) {
                throw new CopyException("cannot put " + file.getName()
                        + " into a tar archive: it reports a size of 0 but has more than " + (MOST_UNTOLD_BYTES >> 20)
                        + " MiB of data");
            }
            untold.writeBytes(bytes);
            return;
        }
        int n = (int) Math.min(left, bytes.length);
        tar.write(bytes, 0, n);
        left -= n;
    }

    private void endFile() throws IOException {
        if (file == null) {
            return;
        }
        if (untold != null) {
            file.setSize(untold.size());
            tar.putArchiveEntry(file);
            untold.writeTo(tar);
        } else {
            ContentTarget.zeros(tar, left);
        }
        tar.closeArchiveEntry();
        file = null;
    }
}

package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;
import java.io.OutputStream;

/** A copy target that writes to a byte stream: the content of a single file, or a tar archive of a directory. */
public final class ContentTarget implements Target {
    private static final int ZEROS = 64 << 10;

    private final OutputStream out;
    private final boolean always;
    private TarTarget tar;
    private boolean begun;

    /**
     * Creates the target.
     *
     * @param always whether to write a tar archive for a single file too
     */
    public ContentTarget(OutputStream out, boolean always) {
        this.out = out;
        this.always = always;
    }

    @Override
    public ArchiveEntry place() {
        return null;
    }

    @Override
    public void put(ArchiveRecord record) throws IOException {
        if (!begun) {
            begun = true;
            tar = always || !ArchiveEntry.of(record).isFile() ? new TarTarget(out) : null;
        }
        if (tar != null) {
            tar.put(record);
        } else if (record.type() == ArchiveRecord.DATA) {
            out.write(record.payload());
        } else if (record.type() == ArchiveRecord.HOLE) {
            zeros(out, record.length());
        }
    }

    static void zeros(OutputStream out, long count) throws IOException {
        byte[] zeros = new byte[ZEROS];
        for (long left = count; left > 0; left -= ZEROS) {
            out.write(zeros, 0, (int) Math.min(left, ZEROS));
        }
    }

    @Override
    public void finish() throws IOException {
        out.flush();
    }
}

package dev.stardust.ops.tools.copy;

import dev.stardust.vm.guest.agent.ArchiveEntry;
import dev.stardust.vm.guest.agent.ArchiveRecord;
import java.io.IOException;
import java.io.InputStream;

/** A copy source that presents a byte stream as a single file. */
public final class ContentSource implements Source {
    private static final int PIECE_BYTES = 64 << 10;

    private final InputStream in;
    private final byte[] buffer = new byte[PIECE_BYTES];
    private boolean begun;

    public ContentSource(InputStream in) {
        this.in = in;
    }

    /** Reads the stream as a tar archive if the target is a directory, else as the content of one file. */
    public static Source of(InputStream in, Target target) throws IOException {
        ArchiveEntry there = target.place();
        return there != null && there.isDirectory() ? new TarSource(in) : new ContentSource(in);
    }

    @Override
    public void stop() {
        try {
            in.close();
        } catch (IOException e) {
            begun = true; // Failing to close an input loses no data.
        }
    }

    @Override
    public ArchiveRecord next() throws IOException {
        if (!begun) {
            begun = true;
            return ArchiveEntry.file(new byte[0], 0, System.currentTimeMillis() / 1000)
                    .toRecord();
        }
        int n = in.readNBytes(buffer, 0, buffer.length);
        return n == 0 ? ArchiveRecord.end() : new ArchiveRecord(ArchiveRecord.DATA, java.util.Arrays.copyOf(buffer, n));
    }
}

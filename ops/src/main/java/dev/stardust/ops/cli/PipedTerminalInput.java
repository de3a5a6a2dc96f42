package dev.stardust.ops.cli;

import dev.stardust.chunk.file.BulkInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Input from a pipe or file for a command that has a terminal in the guest. A terminal cannot be half closed, so the end
 * of the input is typed as Ctrl-D. The key is repeated: each one ends only a single read, and a shell that is just
 * switching its terminal to raw mode loses it.
 */
final class PipedTerminalInput extends BulkInputStream {
    private static final byte CTRL_D = 4;
    private static final long FIRST_PAUSE_MS = 50;
    private static final long LONGEST_PAUSE_MS = 2_000;

    private final InputStream source;
    private boolean ended;
    private boolean midLine;
    private long pauseMs = FIRST_PAUSE_MS;

    PipedTerminalInput(InputStream source) {
        this.source = source;
    }

    @Override
    public int read(byte[] buffer, int offset, int length) throws IOException {
        if (length == 0) {
            return 0;
        }
        int count = ended ? -1 : source.read(buffer, offset, length);
        if (count > 0) {
            byte last = buffer[offset + count - 1];
            midLine = last != '\n' && last != '\r';
            return count;
        }
        ended = true;
        if (midLine) {
            midLine = false;
            buffer[offset] = '\n'; // A line editor takes Ctrl-D as the end only on an empty line.
        } else {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(pauseMs));
            pauseMs = Math.min(LONGEST_PAUSE_MS, 2 * pauseMs);
            buffer[offset] = CTRL_D;
        }
        return 1;
    }
}

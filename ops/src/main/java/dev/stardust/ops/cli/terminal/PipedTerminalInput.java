package dev.stardust.ops.cli.terminal;

import dev.stardust.chunk.store.file.BulkInputStream;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;

/**
 * Input from a pipe or file for a command that has a terminal in the guest. A terminal cannot be half closed, so the end
 * of the input is typed as Ctrl-D. The key is repeated: each one ends only a single read, and a shell that is just
 * switching its terminal to raw mode loses it.
 */
final class PipedTerminalInput extends BulkInputStream {
    private static final byte CTRL_D = 4;
    private static final RetryPolicy REPEAT = RetryPolicy.everyMs(50).doublingTo(Duration.ofSeconds(2));

    private final InputStream source;
    private boolean ended;
    private boolean midLine;
    private final Retry repeat = REPEAT.start();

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
            repeat.pause();
            buffer[offset] = CTRL_D;
        }
        return 1;
    }
}

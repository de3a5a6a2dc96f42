package dev.stardust.hypervisor.console;

import dev.stardust.hypervisor.libc.UnixSocket;
import java.nio.ByteBuffer;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** A ring buffer of a guest's most recent console output, addressed by position in the whole output stream. */
final class OutputRing {
    static final int CAPACITY = 64 << 10;

    private final UnsafeBuffer bytes = new UnsafeBuffer(ByteBuffer.allocateDirect(CAPACITY));
    private long end;

    /** Position after the newest byte. */
    long end() {
        return end;
    }

    /** Position of the oldest byte that is still there. */
    private long start() {
        return Math.max(0, end - CAPACITY);
    }

    void append(byte value) {
        bytes.putByte((int) (end % CAPACITY), value);
        end++;
    }

    void append(DirectBuffer from, int offset, int length) {
        int done = Math.max(0, length - CAPACITY);
        end += done;
        while (done < length) {
            int at = (int) (end % CAPACITY);
            int part = Math.min(length - done, CAPACITY - at);
            bytes.putBytes(at, from, offset + done, part);
            end += part;
            done += part;
        }
    }

    /**
     * Sends output from a position until the socket is full. Output that has been overwritten is skipped.
     *
     * @return the next position to send, or a negative errno
     */
    long send(int fd, long from) {
        long position = Math.max(from, start());
        while (position < end) {
            int at = (int) (position % CAPACITY);
            long part = Math.min(end - position, CAPACITY - at);
            long sent = UnixSocket.send(fd, bytes.addressOffset() + at, part);
            if (sent < 0) {
                return UnixSocket.isNotNow(sent) ? position : sent;
            }
            position += sent;
        }
        return position;
    }
}

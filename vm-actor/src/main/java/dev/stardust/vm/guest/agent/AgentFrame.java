package dev.stardust.vm.guest.agent;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.ReadableByteChannel;

/**
 * A frame of the protocol between the host and the guest agent; see docs/internals/formats-agent.md. Little-endian.
 *
 * <pre>
 *   0  payload length, up to 65,536
 *   4  type
 *   5  three zeros
 *   8  stream
 *  12  payload
 * </pre>
 *
 * @param type one of the constants below
 * @param stream the stream number, 0 for the connection itself
 */
record AgentFrame(int type, int stream, byte[] payload) {
    static final int HEADER_BYTES = 12;
    static final int MAX_PAYLOAD_BYTES = 64 << 10;

    // From the host.
    static final int HELLO = 1;
    static final int EXEC = 2;
    static final int READ_FILE = 3;
    static final int WRITE_FILE = 4;
    static final int CALL = 5;
    static final int DATA = 6;
    static final int END = 7;
    static final int SIGNAL = 9;
    static final int RESIZE = 10;
    static final int CLOSE = 11;
    static final int ATTACH = 13;
    static final int SUSPEND = 14;
    static final int PARK = 15;
    static final int RESUME = 16;

    // In both directions.
    static final int CREDIT = 8;
    static final int HOLE = 12;
    static final int OUTPUT = 67;
    static final int ERRORS = 68;

    // From the guest.
    static final int HELLO_REPLY = 65;
    static final int OPENED = 66;
    static final int EXIT = 69;
    static final int DONE = 70;
    static final int FAILED = 71;
    static final int SUSPENDED = 72;

    /** Returns the wire form. */
    byte[] encode() {
        if (payload.length > MAX_PAYLOAD_BYTES) {
            throw new IllegalArgumentException("a payload of " + payload.length + " bytes does not fit in a frame");
        }
        return ByteBuffer.allocate(HEADER_BYTES + payload.length)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(payload.length)
                .putInt(type)
                .putInt(stream)
                .put(payload)
                .array();
    }

    /**
     * Returns the payload as an unsigned 4-byte number.
     *
     * @throws IOException if it has another length
     */
    long number() throws IOException {
        if (payload.length != Integer.BYTES) {
            throw new IOException("expected a 4-byte number, got " + payload.length + " bytes");
        }
        return Integer.toUnsignedLong(
                ByteBuffer.wrap(payload).order(ByteOrder.LITTLE_ENDIAN).getInt());
    }

    /**
     * Returns the payload as a non-negative 8-byte number.
     *
     * @throws IOException if it is not such a number
     */
    long longNumber() throws IOException {
        long n = payload.length == Long.BYTES
                ? ByteBuffer.wrap(payload).order(ByteOrder.LITTLE_ENDIAN).getLong()
                : -1;
        if (n < 0) {
            throw new IOException("expected a non-negative 8-byte length, got a value of " + payload.length + " bytes");
        }
        return n;
    }

    static byte[] number(int n) {
        return ByteBuffer.allocate(Integer.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putInt(n)
                .array();
    }

    static byte[] longNumber(long n) {
        return ByteBuffer.allocate(Long.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(n)
                .array();
    }

    /** Splits a byte stream into frames. */
    static final class Reader {
        private final ReadableByteChannel channel;
        private final ByteBuffer buffer = ByteBuffer.allocateDirect(HEADER_BYTES + MAX_PAYLOAD_BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .flip();

        Reader(ReadableByteChannel channel) {
            this.channel = channel;
        }

        /**
         * Returns the next frame, or null at the end of the stream.
         *
         * @throws IOException if the data is not a valid frame; the stream is unusable afterwards
         */
        AgentFrame read() throws IOException {
            if (!fill(1)) {
                return null;
            }
            need(HEADER_BYTES);
            int length = buffer.getInt();
            int type = buffer.getInt();
            int stream = buffer.getInt();
            if (length < 0 || length > MAX_PAYLOAD_BYTES || (type & ~0xff) != 0) {
                throw new IOException("the guest agent sent an invalid frame");
            }
            need(length);
            byte[] payload = new byte[length];
            buffer.get(payload);
            return new AgentFrame(type, stream, payload);
        }

        private void need(int bytes) throws IOException {
            if (!fill(bytes)) {
                throw new EOFException("the guest agent disconnected in the middle of a frame");
            }
        }

        private boolean fill(int bytes) throws IOException {
            if (buffer.remaining() >= bytes) {
                return true;
            }
            buffer.compact();
            try {
                while (buffer.position() < bytes) {
                    if (channel.read(buffer) < 0) {
                        return false;
                    }
                }
                return true;
            } finally {
                buffer.flip();
            }
        }
    }
}

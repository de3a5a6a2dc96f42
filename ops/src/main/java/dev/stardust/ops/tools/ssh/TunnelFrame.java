package dev.stardust.ops.tools.ssh;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * A frame of the agent's {@code tunnel} service; see docs/internals/formats-agent.md.
 *
 * @param slot identifies the connection
 * @param number a port, a credit in bytes, or the length of {@code payload}
 */
record TunnelFrame(int type, int slot, int number, byte[] payload) {
    static final int OPEN = 1;
    static final int DATA = 2;
    static final int END = 3;
    static final int CREDIT = 4;
    static final int CLOSE = 5;
    static final int REFUSED = 6;

    static final int SLOTS = 1024;
    static final int MAX_PAYLOAD_BYTES = 64 << 10;
    static final int WINDOW_BYTES = 256 << 10;

    private static final int HEADER_BYTES = 8;

    /** Creates a frame without a payload. */
    TunnelFrame(int type, int slot, int number) {
        this(type, slot, number, new byte[0]);
    }

    /** Reads a frame of the guest, which is untrusted. Returns null if the output has ended. */
    static TunnelFrame read(InputStream in) throws IOException {
        ByteBuffer header = ByteBuffer.wrap(in.readNBytes(HEADER_BYTES)).order(ByteOrder.LITTLE_ENDIAN);
        if (header.remaining() < HEADER_BYTES) {
            return null;
        }
        int type = header.getChar();
        int slot = header.getChar();
        int number = header.getInt();
        int length = type == DATA || type == REFUSED ? number : 0;
        if (type < DATA || type > REFUSED || slot >= SLOTS || number < 0 || length > MAX_PAYLOAD_BYTES) {
            throw new IOException("the agent sent an invalid frame");
        }
        byte[] payload = in.readNBytes(length);
        return payload.length < length ? null : new TunnelFrame(type, slot, number, payload);
    }

    byte[] bytes() {
        return ByteBuffer.allocate(HEADER_BYTES + payload.length)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putChar((char) type)
                .putChar((char) slot)
                .putInt(number)
                .put(payload)
                .array();
    }
}

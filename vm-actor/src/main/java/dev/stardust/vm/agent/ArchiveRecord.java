package dev.stardust.vm.agent;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * A piece of what the agent packs and unpacks as a command in a guest: docs/internals/formats-agent.md.
 *
 * @param type one of those below; others are of newer agents
 */
public record ArchiveRecord(int type, byte[] payload) {
    /** A file, folder or link: {@link ArchiveEntry}. */
    public static final int ENTRY = 1;

    /** Bytes of the file that was told last. */
    public static final int DATA = 2;

    /** So many zeros of it. */
    public static final int HOLE = 3;

    /** All has come. */
    public static final int END = 4;

    private static final byte[] NOTHING = {};

    /** The last one. */
    public static ArchiveRecord end() {
        return new ArchiveRecord(END, NOTHING);
    }

    /** The length of a hole. */
    public long length() throws IOException {
        return new AgentFrame(type, 0, payload).longNumber();
    }

    /** As it is written. */
    public byte[] encode() {
        return new AgentFrame(type, 0, payload).encode();
    }

    /** The next one; null if nothing more comes. @throws IOException also when it is cut short */
    public static ArchiveRecord read(InputStream in) throws IOException {
        byte[] header = in.readNBytes(AgentFrame.HEADER_BYTES);
        if (header.length == 0) {
            return null;
        }
        ByteBuffer fields = ByteBuffer.wrap(header).order(ByteOrder.LITTLE_ENDIAN);
        int length = header.length < AgentFrame.HEADER_BYTES ? 0 : fields.getInt();
        if (length < 0 || length > AgentFrame.MAX_PAYLOAD_BYTES) {
            throw new IOException("what came is no record of an archive");
        }
        byte[] payload = in.readNBytes(length);
        if (header.length < AgentFrame.HEADER_BYTES || payload.length < length) {
            throw new EOFException("a record of an archive is cut short");
        }
        return new ArchiveRecord(fields.get(), payload);
    }
}

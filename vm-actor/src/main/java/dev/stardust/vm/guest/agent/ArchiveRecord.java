package dev.stardust.vm.guest.agent;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * A record of the archive stream that the guest agent packs and unpacks to copy files; see
 * docs/internals/formats-agent.md.
 *
 * @param type one of the constants below; newer agents may send others
 */
public record ArchiveRecord(int type, byte[] payload) {
    /** A file, directory or link: {@link ArchiveEntry}. */
    public static final int ENTRY = 1;

    /** Data of the most recent entry. */
    public static final int DATA = 2;

    /** A run of zeros in the most recent entry. */
    public static final int HOLE = 3;

    /** The end of the archive. */
    public static final int END = 4;

    private static final byte[] NOTHING = {};

    /** Returns the final record. */
    public static ArchiveRecord end() {
        return new ArchiveRecord(END, NOTHING);
    }

    /** The length of a hole. */
    public long length() throws IOException {
        return new AgentFrame(type, 0, payload).longNumber();
    }

    /** Returns the wire form. */
    public byte[] encode() {
        return new AgentFrame(type, 0, payload).encode();
    }

    /** Reads the next record, or returns null at the end of the stream. @throws IOException if it is truncated */
    public static ArchiveRecord read(InputStream in) throws IOException {
        byte[] header = in.readNBytes(AgentFrame.HEADER_BYTES);
        if (header.length == 0) {
            return null;
        }
        ByteBuffer fields = ByteBuffer.wrap(header).order(ByteOrder.LITTLE_ENDIAN);
        int length = header.length < AgentFrame.HEADER_BYTES ? 0 : fields.getInt();
        if (length < 0 || length > AgentFrame.MAX_PAYLOAD_BYTES) {
            throw new IOException("received an invalid archive record");
        }
        byte[] payload = in.readNBytes(length);
        if (header.length < AgentFrame.HEADER_BYTES || payload.length < length) {
            throw new EOFException("an archive record is truncated");
        }
        return new ArchiveRecord(fields.get(), payload);
    }
}

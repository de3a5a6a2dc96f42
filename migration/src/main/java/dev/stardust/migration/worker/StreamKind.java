package dev.stardust.migration.worker;

import static java.nio.ByteOrder.LITTLE_ENDIAN;

import org.agrona.MutableDirectBuffer;

/**
 * The frame types of a migration stream, stored in each frame's first byte. See {@code
 * docs/internals/formats-migration.md}.
 */
final class StreamKind {
    /** A page frame follows. */
    static final byte PAGES = 0;

    /** A piece of the serial log follows: its 64-bit little-endian offset, then the bytes. */
    static final byte LOG = 1;

    /** The serial log restarts from empty. No payload. */
    static final byte LOG_RESET = 2;

    /** The target may run the guest as soon as the transfer is complete. No payload. */
    static final byte HAND_OVER = 3;
    /** The target's memory starts as the copy cached when the VM last left that host. Must precede all pages. */
    static final byte AS_LEFT = 4;

    /** Like {@link #LOG}, for the log's timestamp file. */
    static final byte LOG_TIMES = 5;

    /** Like {@link #LOG_RESET}, for the log's timestamp file. */
    static final byte LOG_TIMES_RESET = 6;

    /** The 64-bit number of an added memory block follows, then the next bytes of that block's transfer. */
    static final byte BLOCK = 7;

    /** The session of the stream on which the source expects the hashes of the target's disk blocks follows, as JSON. */
    static final byte REPLY_TO = 8;

    /** A 64-bit offset follows, then that part of the bitmap of {@link DeferredPages}. */
    static final byte DEFERRED = 9;

    /** The device state that follows is a {@link CompressedState}. No payload. */
    static final byte COMPRESSED_STATE = 10;

    static final int KIND_LENGTH = 1;
    static final int LOG_HEADER_LENGTH = KIND_LENGTH + Long.BYTES;

    /** The maximum size of one piece of the log. */
    static final int MAX_LOG_BYTES = 64 << 10;

    private StreamKind() {}

    /** Writes a frame's header and returns its length. */
    static int putHeader(MutableDirectBuffer buffer, int at, byte kind, long argument) {
        buffer.putByte(at, kind);
        if (kind != LOG && kind != LOG_TIMES && kind != BLOCK && kind != DEFERRED) {
            return KIND_LENGTH;
        }
        buffer.putLong(at + KIND_LENGTH, argument, LITTLE_ENDIAN);
        return LOG_HEADER_LENGTH;
    }
}

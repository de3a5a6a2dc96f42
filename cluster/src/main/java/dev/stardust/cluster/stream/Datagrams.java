package dev.stardust.cluster.stream;

import io.aeron.logbuffer.FrameDescriptor;
import io.aeron.protocol.DataHeaderFlyweight;
import io.aeron.protocol.HeaderFlyweight;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.agrona.BitUtil;

/** Finds the datagram boundaries in a buffer of consecutive Aeron frames. Received frames are untrusted input. */
final class Datagrams {

    private static final int HEADER_BYTES = DataHeaderFlyweight.HEADER_LENGTH;

    private Datagrams() {}

    /**
     * Returns the end of a datagram of at most {@code most} bytes that starts at {@code from}. It holds at least one
     * frame.
     */
    static int end(ByteBuffer frames, int from, int to, int most) {
        int end = from + onWire(frames, from, to);
        while (end < to && end - from < most) {
            int next = end + onWire(frames, end, to);
            if (next - from > most) {
                break;
            }
            end = next;
        }
        return end;
    }

    /**
     * Returns the end of a batch that the kernel would segment as {@link #end} does: every datagram but the last has
     * exactly {@code bytes} bytes.
     */
    static int batchEnd(ByteBuffer frames, int from, int to, int bytes) {
        int end = end(frames, from, to, bytes);
        for (int count = 1; end < to && end - from == count * bytes && count < UdpOffload.MAX_SEGMENTS; count++) {
            int next = end(frames, end, to, bytes);
            if (next - end > bytes) {
                break;
            }
            end = next;
        }
        return end;
    }

    /**
     * Returns the end of the frames that Aeron can take as one packet: consecutive frames in one term of one stream.
     */
    static int runEnd(ByteBuffer frames, int from, int to) {
        int end = from + onWire(frames, from, to);
        int last = from;
        while (to - end >= HEADER_BYTES && follows(frames, last, end)) {
            last = end;
            end += onWire(frames, end, to);
        }
        return end;
    }

    /** Returns the length that a packet's frames have in the stream, where padding counts in full. */
    static int streamBytes(ByteBuffer frames, int length) {
        int last = 0;
        for (int at = 0; length - at >= HEADER_BYTES; at += onWire(frames, at, length)) {
            last = at;
        }
        return type(frames, last) == HeaderFlyweight.HDR_TYPE_PAD
                ? last + BitUtil.align(number(frames, last), FrameDescriptor.FRAME_ALIGNMENT)
                : length;
    }

    private static boolean follows(ByteBuffer frames, int last, int next) {
        return next - last >= HEADER_BYTES
                && type(frames, last) == HeaderFlyweight.HDR_TYPE_DATA
                && (type(frames, next) == HeaderFlyweight.HDR_TYPE_DATA
                        || type(frames, next) == HeaderFlyweight.HDR_TYPE_PAD)
                && number(frames, last) > 0
                && number(frames, next) > 0
                && same(frames, last, next, DataHeaderFlyweight.SESSION_ID_FIELD_OFFSET)
                && same(frames, last, next, DataHeaderFlyweight.STREAM_ID_FIELD_OFFSET)
                && same(frames, last, next, DataHeaderFlyweight.TERM_ID_FIELD_OFFSET)
                && number(frames, next + DataHeaderFlyweight.TERM_OFFSET_FIELD_OFFSET)
                                - number(frames, last + DataHeaderFlyweight.TERM_OFFSET_FIELD_OFFSET)
                        == next - last;
    }

    /** Returns the frame's size in a datagram, or all remaining bytes if its length is invalid. */
    private static int onWire(ByteBuffer frames, int at, int to) {
        int rest = to - at;
        if (rest < HEADER_BYTES) {
            return rest;
        }
        int length = number(frames, at);
        int type = type(frames, at);
        // For padding and heartbeats, only the header is sent.
        if (type == HeaderFlyweight.HDR_TYPE_PAD || (type == HeaderFlyweight.HDR_TYPE_DATA && length == 0)) {
            return HEADER_BYTES;
        }
        if (length < HEADER_BYTES || length > rest) {
            return rest;
        }
        return type == HeaderFlyweight.HDR_TYPE_DATA
                ? Math.min(rest, BitUtil.align(length, FrameDescriptor.FRAME_ALIGNMENT))
                : length;
    }

    private static boolean same(ByteBuffer frames, int one, int other, int field) {
        return frames.getInt(one + field) == frames.getInt(other + field);
    }

    private static int number(ByteBuffer frames, int at) {
        int number = frames.getInt(at);
        return frames.order() == ByteOrder.LITTLE_ENDIAN ? number : Integer.reverseBytes(number);
    }

    private static int type(ByteBuffer frames, int at) {
        return number(frames, at + HeaderFlyweight.VERSION_FIELD_OFFSET) >>> Short.SIZE;
    }
}

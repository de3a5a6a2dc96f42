package dev.stardust.cluster.stream;

import io.aeron.logbuffer.FrameDescriptor;
import io.aeron.protocol.DataHeaderFlyweight;
import io.aeron.protocol.HeaderFlyweight;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.agrona.BitUtil;

/** Finds the borders of datagrams in a row of Aeron's frames. Those that were received are hostile. */
final class Datagrams {

    private static final int HEADER_BYTES = DataHeaderFlyweight.HEADER_LENGTH;

    private Datagrams() {}

    /** Where a datagram of at most {@code most} bytes ends that begins at {@code from}; it has one frame at least. */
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

    /** Where those datagrams end that the kernel would cut as {@link #end} does: all of {@code bytes}, but for the last. */
    static int batchEnd(ByteBuffer frames, int from, int to, int bytes) {
        int end = end(frames, from, to, bytes);
        for (int count = 1; end < to && end - from == count * bytes && count < UdpOffload.MOST_DATAGRAMS; count++) {
            int next = end(frames, end, to, bytes);
            if (next - end > bytes) {
                break;
            }
            end = next;
        }
        return end;
    }

    /** Where the frames end that Aeron may take as one packet: they lie one after the other in one term of one stream. */
    static int runEnd(ByteBuffer frames, int from, int to) {
        int end = from + onWire(frames, from, to);
        int last = from;
        while (to - end >= HEADER_BYTES && follows(frames, last, end)) {
            last = end;
            end += onWire(frames, end, to);
        }
        return end;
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

    /** What the frame takes of a datagram; all the rest if its length makes no sense. */
    private static int onWire(ByteBuffer frames, int at, int to) {
        int rest = to - at;
        if (rest < HEADER_BYTES) {
            return rest;
        }
        int length = number(frames, at);
        int type = type(frames, at);
        // Of padding and of a heartbeat only the header is sent.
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

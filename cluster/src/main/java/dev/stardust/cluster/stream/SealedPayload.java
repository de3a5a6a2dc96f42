package dev.stardust.cluster.stream;

import dev.stardust.cluster.security.FrameSeal;
import org.agrona.DirectBuffer;
import org.agrona.ExpandableArrayBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** The buffers in which the payloads of a sealed stream are sealed or opened. For one thread at a time. */
final class SealedPayload {
    private final FrameSeal seal;
    private final ExpandableArrayBuffer plain = new ExpandableArrayBuffer();
    private final ExpandableArrayBuffer sealed = new ExpandableArrayBuffer();

    private SealedPayload(String secret) {
        seal = new FrameSeal(secret);
    }

    /** Null for a stream in plain text. */
    static SealedPayload of(StreamSession session) {
        return session.secret() == null ? null : new SealedPayload(session.secret());
    }

    /** What writes that payload sealed. No plain byte comes into Aeron's buffers. */
    PayloadWriter sealing(byte kind, long sequence, int length, PayloadWriter writer) {
        return (buffer, offset) -> {
            makeRoom(length + FrameSeal.EXTRA_BYTES);
            writer.write(new UnsafeBuffer(plain.byteArray()), 0);
            seal.seal(kind, sequence, plain.byteArray(), length, sealed.byteArray());
            buffer.putBytes(offset, sealed.byteArray(), 0, length + FrameSeal.EXTRA_BYTES);
        };
    }

    /** The payload of a frame, from 0 on, until the next call; null if that is not the sender's. */
    DirectBuffer opened(FrameFlyweight frame, DirectBuffer buffer) {
        makeRoom(frame.payloadLength());
        buffer.getBytes(frame.payloadOffset(), sealed.byteArray(), 0, frame.payloadLength());
        return seal.open(frame.kind(), frame.sequence(), sealed.byteArray(), frame.payloadLength(), plain.byteArray())
                ? plain
                : null;
    }

    private void makeRoom(int bytes) {
        plain.checkLimit(bytes);
        sealed.checkLimit(bytes);
    }
}

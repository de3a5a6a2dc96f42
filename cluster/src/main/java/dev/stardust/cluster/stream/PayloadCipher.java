package dev.stardust.cluster.stream;

import dev.stardust.cluster.security.FrameSeal;
import org.agrona.DirectBuffer;
import org.agrona.ExpandableArrayBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Encrypts and decrypts the payloads of a stream in reusable buffers. Not thread-safe. */
final class PayloadCipher {
    private final FrameSeal seal;
    private final ExpandableArrayBuffer plain = new ExpandableArrayBuffer();
    private final ExpandableArrayBuffer sealed = new ExpandableArrayBuffer();

    private PayloadCipher(String secret) {
        seal = new FrameSeal(secret);
    }

    /** Returns null for an unencrypted stream. */
    static PayloadCipher of(StreamSession session) {
        return session.secret() == null ? null : new PayloadCipher(session.secret());
    }

    /** Returns a writer that encrypts the payload, so that no plain text reaches Aeron's buffers. */
    PayloadWriter sealing(byte kind, long sequence, int length, PayloadWriter writer) {
        return (buffer, offset) -> {
            ensureCapacity(length + FrameSeal.EXTRA_BYTES);
            writer.write(new UnsafeBuffer(plain.byteArray()), 0);
            seal.seal(kind, sequence, plain.byteArray(), length, sealed.byteArray());
            buffer.putBytes(offset, sealed.byteArray(), 0, length + FrameSeal.EXTRA_BYTES);
        };
    }

    /** Returns a frame's decrypted payload at offset 0, valid until the next call; null if it is not authentic. */
    DirectBuffer opened(FrameFlyweight frame, DirectBuffer buffer) {
        ensureCapacity(frame.payloadLength());
        buffer.getBytes(frame.payloadOffset(), sealed.byteArray(), 0, frame.payloadLength());
        return seal.open(frame.kind(), frame.sequence(), sealed.byteArray(), frame.payloadLength(), plain.byteArray())
                ? plain
                : null;
    }

    private void ensureCapacity(int bytes) {
        plain.checkLimit(bytes);
        sealed.checkLimit(bytes);
    }
}

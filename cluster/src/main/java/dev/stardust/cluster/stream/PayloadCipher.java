package dev.stardust.cluster.stream;

import dev.stardust.cluster.security.FrameSeal;
import dev.stardust.cluster.security.cipher.AesGcm;
import java.nio.ByteBuffer;
import org.agrona.BitUtil;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Encrypts and decrypts the payloads of a stream in place, in a private buffer. In Aeron's shared buffers, a payload
 * could change between its authentication and its decryption. Not thread-safe.
 */
final class PayloadCipher {
    private static final int COUNTER_BYTES = Long.BYTES;

    /** libgcrypt is fastest with native memory, and the JDK with arrays. */
    private final boolean direct = AesGcm.loadLibrary();

    private final FrameSeal seal;
    private final UnsafeBuffer sealed = new UnsafeBuffer();
    private final UnsafeBuffer plain = new UnsafeBuffer();
    private ByteBuffer memory;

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
            int bytes = length + FrameSeal.EXTRA_BYTES;
            ensureCapacity(bytes);
            writer.write(plain, 0);
            seal.seal(kind, sequence, memory.slice(COUNTER_BYTES, length), memory.slice(0, bytes));
            buffer.putBytes(offset, sealed, 0, bytes);
        };
    }

    /** Returns a frame's decrypted payload at offset 0, valid until the next call; null if it is not authentic. */
    DirectBuffer opened(FrameFlyweight frame, DirectBuffer buffer) {
        int bytes = frame.payloadLength();
        if (bytes < FrameSeal.EXTRA_BYTES) {
            return null;
        }
        ensureCapacity(bytes);
        sealed.putBytes(0, buffer, frame.payloadOffset(), bytes);
        ByteBuffer out = memory.slice(COUNTER_BYTES, bytes - FrameSeal.EXTRA_BYTES);
        return seal.open(frame.kind(), frame.sequence(), memory.slice(0, bytes), out) ? plain : null;
    }

    private void ensureCapacity(int bytes) {
        if (bytes > sealed.capacity()) {
            int capacity = BitUtil.findNextPositivePowerOfTwo(bytes);
            memory = direct ? ByteBuffer.allocateDirect(capacity) : ByteBuffer.allocate(capacity);
            sealed.wrap(memory);
            plain.wrap(memory, COUNTER_BYTES, capacity - COUNTER_BYTES);
        }
    }
}

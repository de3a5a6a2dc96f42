package dev.stardust.cluster.security.cipher;

import static dev.stardust.cluster.security.cipher.AesGcm.TAG_BYTES;
import static dev.stardust.cluster.security.cipher.NativeCipher.addressOf;

import dev.stardust.cluster.security.cipher.AesGcm.Parameters;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;

/** AES-GCM by libgcrypt. Heap buffers pass through a small direct buffer, piece by piece. Not thread-safe. */
final class NativeGcm implements AesGcm.Engine {
    /** A multiple of the AES block size that fits the first-level cache. */
    private static final int PIECE_BYTES = 16 << 10;

    private static final ThreadLocal<NativeGcm> OF_THREAD = ThreadLocal.withInitial(NativeGcm::new);

    private final Map<Integer, NativeCipher> byKeyLength = new HashMap<>();
    private final ByteBuffer piece = ByteBuffer.allocateDirect(PIECE_BYTES);
    private final long pieceAddress = addressOf(piece);

    private NativeGcm() {}

    static NativeGcm ofThread() {
        return OF_THREAD.get();
    }

    @Override
    public void encrypt(Parameters parameters, ByteBuffer plain, ByteBuffer out) {
        NativeCipher cipher = start(true, parameters);
        ByteBuffer in = separated(plain, out);
        update(cipher, in, out, in.remaining());
        cipher.writeTag(pieceAddress);
        out.put(piece.slice(0, TAG_BYTES));
    }

    @Override
    public boolean decrypt(Parameters parameters, ByteBuffer encrypted, ByteBuffer out) {
        NativeCipher cipher = start(false, parameters);
        ByteBuffer in = separated(encrypted, out);
        int start = out.position();
        int length = in.remaining() - TAG_BYTES;
        update(cipher, in, out, length);
        piece.slice(0, TAG_BYTES).put(in);
        boolean authentic = cipher.verifyTag(pieceAddress);
        if (!authentic) {
            out.position(start).put(start, new byte[length]);
        }
        return authentic;
    }

    private NativeCipher start(boolean encrypts, Parameters parameters) {
        NativeCipher cipher = byKeyLength.computeIfAbsent(parameters.key().length, NativeCipher::gcm);
        cipher.init(encrypts, parameters.key(), parameters.nonce());
        byte[] associated = parameters.associated();
        for (int done = 0, bytes; done < associated.length; done += bytes) {
            bytes = Math.min(PIECE_BYTES, associated.length - done);
            piece.put(0, associated, done, bytes);
            cipher.authenticate(pieceAddress, bytes);
        }
        return cipher;
    }

    private void update(NativeCipher cipher, ByteBuffer in, ByteBuffer out, int length) {
        if (in.isDirect() && out.isDirect()) {
            try {
                cipher.update(addressOf(in), addressOf(out), length);
            } finally {
                Reference.reachabilityFence(in);
                Reference.reachabilityFence(out);
            }
        } else {
            for (int done = 0, bytes; done < length; done += bytes) {
                bytes = Math.min(PIECE_BYTES, length - done);
                piece.put(0, in, in.position() + done, bytes);
                cipher.update(pieceAddress, pieceAddress, bytes);
                out.put(out.position() + done, piece, 0, bytes);
            }
        }
        in.position(in.position() + length);
        out.position(out.position() + length);
    }

    /** Returns the input, or a copy if the output could overwrite it. Buffers that start at the same byte are safe. */
    private static ByteBuffer separated(ByteBuffer in, ByteBuffer out) {
        return mayOverlap(in, out) ? ByteBuffer.allocate(in.remaining()).put(in).flip() : in;
    }

    private static boolean mayOverlap(ByteBuffer in, ByteBuffer out) {
        long distance;
        if (in.isDirect() && out.isDirect()) {
            distance = addressOf(out) - addressOf(in);
        } else if (in.hasArray() && out.hasArray() && in.array() == out.array()) {
            distance = (long) out.arrayOffset() + out.position() - in.arrayOffset() - in.position();
        } else {
            // A read-only buffer hides its array.
            return in.isReadOnly() && !in.isDirect() && !out.isDirect();
        }
        return distance != 0 && Math.abs(distance) < in.remaining();
    }
}

package dev.stardust.cluster.security.cipher;

import com.kenai.jffi.MemoryIO;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.MessageDigest;
import java.util.Optional;

/**
 * SHA-256 by libgcrypt. The JDK's is several times slower until the C2 compiler has compiled it. Not thread-safe.
 */
public final class NativeSha256 extends MessageDigest {
    private static final int ALGORITHM = 8;
    private static final int DIGEST_BYTES = 32;

    /** Heap data passes through this buffer. No call depends on its earlier content. */
    private static final ThreadLocal<ByteBuffer> PIECE =
            ThreadLocal.withInitial(() -> ByteBuffer.allocateDirect(16 << 10).order(ByteOrder.nativeOrder()));

    private final long handle;

    private NativeSha256(long handle) {
        super("SHA-256");
        this.handle = handle;
        NativeCipher.CLEANER.register(this, () -> NativeCipher.C.gcry_md_close(handle));
    }

    /** Returns a new digest if {@link AesGcm#loadLibrary} has loaded the library, which short commands avoid. */
    public static Optional<MessageDigest> ifLoaded() {
        if (!AesGcm.isLoaded() || NativeCipher.C.gcry_md_open(NativeCipher.addressOf(PIECE.get()), ALGORITHM, 0) != 0) {
            return Optional.empty();
        }
        return Optional.of(new NativeSha256(PIECE.get().getLong(0)));
    }

    @Override
    protected int engineGetDigestLength() {
        return DIGEST_BYTES;
    }

    @Override
    protected void engineUpdate(byte input) {
        write(PIECE.get().put(0, input), 1);
    }

    @Override
    protected void engineUpdate(byte[] input, int offset, int length) {
        ByteBuffer piece = PIECE.get();
        for (int done = 0, bytes; done < length; done += bytes) {
            bytes = Math.min(piece.capacity(), length - done);
            write(piece.put(0, input, offset + done, bytes), bytes);
        }
    }

    @Override
    protected void engineUpdate(ByteBuffer input) {
        if (input.isDirect()) {
            write(input, input.remaining());
            input.position(input.limit());
        } else {
            super.engineUpdate(input);
        }
    }

    private void write(ByteBuffer direct, int length) {
        try {
            NativeCipher.C.gcry_md_write(handle, NativeCipher.addressOf(direct), length);
        } finally {
            Reference.reachabilityFence(direct);
            Reference.reachabilityFence(this);
        }
    }

    @Override
    protected byte[] engineDigest() {
        byte[] digest = new byte[DIGEST_BYTES];
        MemoryIO.getCheckedInstance()
                .getByteArray(NativeCipher.C.gcry_md_read(handle, ALGORITHM), digest, 0, DIGEST_BYTES);
        engineReset();
        return digest;
    }

    @Override
    protected void engineReset() {
        try {
            NativeCipher.C.gcry_md_reset(handle);
        } finally {
            Reference.reachabilityFence(this);
        }
    }
}

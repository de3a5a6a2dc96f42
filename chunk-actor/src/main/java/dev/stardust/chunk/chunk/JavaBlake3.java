package dev.stardust.chunk.chunk;

import dev.stardust.hypervisor.libc.HostSystem;
import org.apache.commons.codec.digest.Blake3;

/**
 * Implements BLAKE3 in Java for platforms without the native library; about twenty times slower. Each thread has one
 * hasher, and the {@code hasher} address is ignored.
 */
final class JavaBlake3 implements Blake3Library {
    private static final int PIECE_BYTES = 64 << 10;
    private static final ThreadLocal<Blake3> HASHER = new ThreadLocal<>();

    @Override
    public void blake3_hasher_init(long hasher) {
        HASHER.set(Blake3.initHash());
    }

    @Override
    public void blake3_hasher_update(long hasher, long input, long length) {
        byte[] piece = new byte[(int) Math.min(length, PIECE_BYTES)];
        for (long done = 0; done < length; done += PIECE_BYTES) {
            int bytes = (int) Math.min(length - done, PIECE_BYTES);
            NativeBuffer.copy(input + done, piece, 0, bytes);
            HASHER.get().update(piece, 0, bytes);
        }
    }

    @Override
    public void blake3_hasher_finalize(long hasher, long output, long length) {
        NativeBuffer.copy(HASHER.get().doFinalize((int) length), 0, output, (int) length);
    }

    @Override
    public void blake3_hash_many(
            long inputs,
            long count,
            long blocks,
            long key,
            long counter,
            int incrementCounter,
            int flags,
            int flagsStart,
            int flagsEnd,
            long output) {
        throw new UnsupportedOperationException(HostSystem.needsLinux("hashing a guest's pages"));
    }
}

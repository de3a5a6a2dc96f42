package dev.stardust.chunk.crypto;

import dev.stardust.cluster.security.cipher.NativeCipher;
import java.nio.ByteBuffer;

/** One direction of AES-256-XTS (IEEE 1619) for disk blocks. The tweak is the block's number. Not thread safe. */
public interface Xts {
    int BLOCK_BYTES = 4096;

    /** Encrypts or decrypts one block. The two addresses may be equal. */
    void apply(long number, long in, long out);

    /** Returns the fastest implementation on this host. */
    static Xts of(DataKey key, boolean encrypts) {
        byte[] data = key.derive("xts data").encoded();
        byte[] tweak = key.derive("xts tweak").encoded();
        if (!DataKey.hasNativeCiphers()) {
            return new JavaXts(data, tweak, encrypts);
        }
        NativeCipher cipher = NativeCipher.xts(
                encrypts,
                ByteBuffer.allocate(2 * DataKey.BYTES).put(data).put(tweak).array());
        return (number, in, out) -> cipher.block(number, in, out, BLOCK_BYTES);
    }
}

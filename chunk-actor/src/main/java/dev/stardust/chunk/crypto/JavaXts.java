package dev.stardust.chunk.crypto;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.GeneralSecurityException;
import javax.crypto.Cipher;
import javax.crypto.spec.SecretKeySpec;

/** Implements XTS with the JDK's AES, for hosts without libgcrypt. */
final class JavaXts implements Xts {
    private static final int AES_BYTES = 16;

    /** The reduction polynomial of GF(2^128). */
    private static final long POLYNOMIAL = 0x87;

    private final Cipher dataCipher;
    private final Cipher tweakCipher;
    private final ByteBuffer tweak = ByteBuffer.allocate(AES_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private final ByteBuffer input = ByteBuffer.allocate(BLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private final ByteBuffer output = ByteBuffer.allocate(BLOCK_BYTES).order(ByteOrder.LITTLE_ENDIAN);

    JavaXts(byte[] dataKey, byte[] tweakKey, boolean encrypts) {
        dataCipher = aes(dataKey, encrypts ? Cipher.ENCRYPT_MODE : Cipher.DECRYPT_MODE);
        tweakCipher = aes(tweakKey, Cipher.ENCRYPT_MODE);
    }

    private static Cipher aes(byte[] key, int mode) {
        try {
            Cipher cipher = Cipher.getInstance("AES/ECB/NoPadding");
            cipher.init(mode, new SecretKeySpec(key, "AES"));
            return cipher;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public void apply(long number, long in, long out) {
        try {
            tweakCipher.doFinal(tweak.putLong(0, number).putLong(Long.BYTES, 0).array(), 0, AES_BYTES, tweak.array());
            NativeBuffer.copy(in, input.array(), 0, BLOCK_BYTES);
            mask(input);
            dataCipher.update(input.array(), 0, BLOCK_BYTES, output.array());
            mask(output);
            NativeBuffer.copy(output.array(), 0, out, BLOCK_BYTES);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    private void mask(ByteBuffer block) {
        long low = tweak.getLong(0);
        long high = tweak.getLong(Long.BYTES);
        for (int at = 0; at < BLOCK_BYTES; at += AES_BYTES) {
            block.putLong(at, block.getLong(at) ^ low);
            block.putLong(at + Long.BYTES, block.getLong(at + Long.BYTES) ^ high);
            long carry = (high >> 63) & POLYNOMIAL;
            high = (high << 1) | (low >>> 63);
            low = (low << 1) ^ carry;
        }
    }
}

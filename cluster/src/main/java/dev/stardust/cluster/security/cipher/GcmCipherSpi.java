package dev.stardust.cluster.security.cipher;

import static dev.stardust.cluster.security.cipher.AesGcm.TAG_BYTES;

import dev.stardust.cluster.security.cipher.AesGcm.Parameters;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Arrays;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.CipherSpi;
import javax.crypto.NoSuchPaddingException;
import javax.crypto.ShortBufferException;
import javax.crypto.spec.GCMParameterSpec;

/**
 * Adapts {@link AesGcm} to {@link Cipher}. It processes whole messages, so {@code update} only collects its input. If
 * it rejects the arguments of the first {@code init}, {@code Cipher} tries the next provider.
 */
final class GcmCipherSpi extends CipherSpi {
    private static final int TAG_BITS = TAG_BYTES * Byte.SIZE;
    private static final String SUPPORTED = "this cipher encrypts or decrypts with a GCMParameterSpec of 128 tag bits";

    private final AesGcm gcm = new AesGcm();
    private final ByteArrayOutputStream associated = new ByteArrayOutputStream();
    private final ByteArrayOutputStream collected = new ByteArrayOutputStream();
    private Parameters current;
    private Parameters lastEncrypted;
    private boolean encrypts;

    @Override
    protected void engineInit(int mode, Key key, AlgorithmParameterSpec spec, SecureRandom random)
            throws InvalidKeyException, InvalidAlgorithmParameterException {
        if (!(spec instanceof GCMParameterSpec given)
                || given.getTLen() != TAG_BITS
                || (mode != Cipher.ENCRYPT_MODE && mode != Cipher.DECRYPT_MODE)) {
            throw new InvalidAlgorithmParameterException(SUPPORTED);
        }
        if (key == null || !"AES".equalsIgnoreCase(key.getAlgorithm()) || !"RAW".equalsIgnoreCase(key.getFormat())) {
            throw new InvalidKeyException("this cipher needs a raw AES key");
        }
        try {
            current = new Parameters(key.getEncoded(), given.getIV());
        } catch (IllegalArgumentException e) {
            throw new InvalidKeyException(e);
        }
        encrypts = mode == Cipher.ENCRYPT_MODE;
        associated.reset();
        collected.reset();
    }

    @Override
    protected void engineInit(int mode, Key key, SecureRandom random) throws InvalidKeyException {
        throw new InvalidKeyException(SUPPORTED);
    }

    @Override
    protected void engineInit(int mode, Key key, AlgorithmParameters parameters, SecureRandom random)
            throws InvalidAlgorithmParameterException {
        throw new InvalidAlgorithmParameterException(SUPPORTED);
    }

    @Override
    protected void engineUpdateAAD(byte[] in, int offset, int length) {
        associated.write(in, offset, length);
    }

    @Override
    protected void engineUpdateAAD(ByteBuffer in) {
        append(in, associated);
    }

    @Override
    protected byte[] engineUpdate(byte[] in, int offset, int length) {
        collected.write(in, offset, length);
        return new byte[0];
    }

    @Override
    protected int engineUpdate(byte[] in, int offset, int length, byte[] out, int outOffset) {
        collected.write(in, offset, length);
        return 0;
    }

    @Override
    protected byte[] engineDoFinal(byte[] in, int offset, int length) throws AEADBadTagException {
        byte[] out = new byte[engineGetOutputSize(length)];
        finish(wrap(in, offset, length), ByteBuffer.wrap(out));
        return out;
    }

    @Override
    protected int engineDoFinal(byte[] in, int offset, int length, byte[] out, int outOffset)
            throws ShortBufferException, AEADBadTagException {
        return engineDoFinal(wrap(in, offset, length), ByteBuffer.wrap(out).position(outOffset));
    }

    @Override
    protected int engineDoFinal(ByteBuffer in, ByteBuffer out) throws ShortBufferException, AEADBadTagException {
        int bytes = engineGetOutputSize(in.remaining());
        if (out.remaining() < bytes) {
            throw new ShortBufferException("the output needs " + bytes + " bytes, but has " + out.remaining());
        }
        finish(in, out);
        return bytes;
    }

    private void finish(ByteBuffer last, ByteBuffer out) throws AEADBadTagException {
        ByteBuffer in = last;
        if (collected.size() > 0) {
            append(last, collected);
            in = ByteBuffer.wrap(collected.toByteArray());
        }
        Parameters message = new Parameters(current.key(), current.nonce(), associated.toByteArray());
        associated.reset();
        collected.reset();
        if (encrypts) {
            claimNonce();
            gcm.encrypt(message, in, out);
        } else if (!gcm.decrypt(message, in, out)) {
            throw new AEADBadTagException("the message is not authentic");
        }
    }

    private void claimNonce() {
        if (lastEncrypted != null
                && Arrays.equals(lastEncrypted.nonce(), current.nonce())
                && MessageDigest.isEqual(lastEncrypted.key(), current.key())) {
            throw new IllegalStateException("cannot encrypt two messages with one key and nonce: set a new nonce");
        }
        lastEncrypted = current;
    }

    private static ByteBuffer wrap(byte[] in, int offset, int length) {
        return in == null ? ByteBuffer.allocate(0) : ByteBuffer.wrap(in, offset, length);
    }

    private static void append(ByteBuffer in, ByteArrayOutputStream to) {
        byte[] bytes = new byte[in.remaining()];
        in.get(bytes);
        to.writeBytes(bytes);
    }

    @Override
    protected int engineGetOutputSize(int length) {
        return Math.max(0, Math.addExact(length, collected.size() + (encrypts ? TAG_BYTES : -TAG_BYTES)));
    }

    @Override
    protected int engineGetBlockSize() {
        return NativeCipher.AES_BYTES;
    }

    @Override
    protected int engineGetKeySize(Key key) {
        return key.getEncoded().length * Byte.SIZE;
    }

    @Override
    protected byte[] engineGetIV() {
        return current == null ? null : current.nonce().clone();
    }

    @Override
    protected AlgorithmParameters engineGetParameters() {
        if (current == null) {
            return null;
        }
        try {
            AlgorithmParameters parameters = AlgorithmParameters.getInstance("GCM");
            parameters.init(new GCMParameterSpec(TAG_BITS, current.nonce()));
            return parameters;
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    protected void engineSetMode(String mode) throws NoSuchAlgorithmException {
        throw new NoSuchAlgorithmException("the mode of this cipher is fixed");
    }

    @Override
    protected void engineSetPadding(String padding) throws NoSuchPaddingException {
        throw new NoSuchPaddingException("this cipher has no padding");
    }
}

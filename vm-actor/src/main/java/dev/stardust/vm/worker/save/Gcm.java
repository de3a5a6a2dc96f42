package dev.stardust.vm.worker.save;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import jnr.ffi.LibraryLoader;
import jnr.ffi.LibraryOption;

/**
 * AES-256-GCM on native memory, by OpenSSL. The JDK's cipher is fast only once the C2 compiler has seen it, and a
 * worker restores its VM in its first second. Not thread-safe.
 */
final class Gcm implements AutoCloseable {
    static final int KEY_BYTES = 32;
    static final int NONCE_BYTES = 12;
    static final int TAG_BYTES = 16;

    private static final int GET_TAG = 0x10;
    private static final int SET_TAG = 0x11;

    private static LibCrypto loaded;

    /** See EVP_EncryptInit(3). Public only for jnr-ffi. */
    public interface LibCrypto {
        long EVP_CIPHER_CTX_new();

        void EVP_CIPHER_CTX_free(long context);

        long EVP_aes_256_gcm();

        int EVP_EncryptInit_ex(long context, long cipher, long engine, long key, long nonce);

        int EVP_DecryptInit_ex(long context, long cipher, long engine, long key, long nonce);

        int EVP_CipherUpdate(long context, long out, long outLength, long in, int length);

        int EVP_CipherFinal_ex(long context, long out, long outLength);

        int EVP_CIPHER_CTX_ctrl(long context, int type, int length, long pointer);
    }

    private final LibCrypto ssl;
    private final long context;
    private final NativeBuffer scratch = new NativeBuffer(KEY_BYTES);

    Gcm(byte[] key) throws IOException {
        ssl = library();
        scratch.buffer().put(0, key, 0, KEY_BYTES);
        context = ssl.EVP_CIPHER_CTX_new();
        check(context == 0 ? 0 : ssl.EVP_EncryptInit_ex(context, ssl.EVP_aes_256_gcm(), 0, scratch.address(), 0));
        NativeBuffer.zero(scratch.address(), KEY_BYTES);
    }

    private static synchronized LibCrypto library() throws IOException {
        try {
            if (loaded == null) {
                loaded = LibraryLoader.create(LibCrypto.class)
                        .option(LibraryOption.IgnoreError, true)
                        .failImmediately()
                        .load("libcrypto.so.3");
            }
            return loaded;
        } catch (UnsatisfiedLinkError e) {
            throw new IOException("persistent memory needs OpenSSL 3 on the host: install the package libssl3", e);
        }
    }

    /** Encrypts {@code length} bytes in place and appends the tag. The nonce is the end of the associated data, which precedes them. */
    void seal(long data, int associated, int length) {
        check(ssl.EVP_EncryptInit_ex(context, 0, 0, 0, data - NONCE_BYTES));
        update(data, associated, length);
        check(ssl.EVP_CipherFinal_ex(context, data, scratch.address()));
        check(ssl.EVP_CIPHER_CTX_ctrl(context, GET_TAG, TAG_BYTES, data + length));
    }

    /** Reverses {@link #seal}. Returns false if the bytes are not authentic. */
    boolean open(long data, int associated, int length) {
        check(ssl.EVP_DecryptInit_ex(context, 0, 0, 0, data - NONCE_BYTES));
        update(data, associated, length);
        check(ssl.EVP_CIPHER_CTX_ctrl(context, SET_TAG, TAG_BYTES, data + length));
        return ssl.EVP_CipherFinal_ex(context, data, scratch.address()) == 1;
    }

    private void update(long data, int associated, int length) {
        check(ssl.EVP_CipherUpdate(context, 0, scratch.address(), data - associated, associated));
        check(ssl.EVP_CipherUpdate(context, data, scratch.address(), data, length));
    }

    private static void check(int result) {
        if (result != 1) {
            throw new IllegalStateException("OpenSSL cannot use AES-256-GCM: check its configuration on the host");
        }
    }

    @Override
    public void close() {
        ssl.EVP_CIPHER_CTX_free(context);
    }
}

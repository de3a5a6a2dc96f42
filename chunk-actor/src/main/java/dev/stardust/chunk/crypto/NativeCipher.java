package dev.stardust.chunk.crypto;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import jnr.ffi.LibraryLoader;

/**
 * One cipher context of the host's libcrypto. The JDK uses AES instructions only in code that C2 has compiled, which
 * workers and short commands do not run, and it has no XTS. Not thread safe.
 */
final class NativeCipher {
    private static final long INIT_NO_LOAD_CONFIG = 0x80;

    /** OpenSSL would otherwise free its state at exit, while other threads still use it. */
    private static final long INIT_NO_ATEXIT = 0x80000;

    private static final int GET_TAG = 0x10;
    private static final int SET_TAG = 0x11;
    private static final int TAG_BYTES = 16;
    private static final int IV_AT = 64;
    private static final int LENGTH_AT = 80;
    private static final CryptoLibrary C = load();
    private static final Cleaner CLEANER = Cleaner.create();

    /** The algorithms; 0 if the host lacks them. */
    static final long GCM = fetch("AES-256-GCM");

    static final long XTS = fetch("AES-256-XTS");

    /** Holds the key, the IV and the output length. */
    private final ByteBuffer arguments =
            ByteBuffer.allocateDirect(LENGTH_AT + Integer.BYTES).order(ByteOrder.LITTLE_ENDIAN);

    private final long address = NativeBuffer.addressOf(arguments);
    private final long context;
    private boolean encrypting;

    NativeCipher(long algorithm) {
        long created = C.EVP_CIPHER_CTX_new();
        if (created == 0) {
            throw new OutOfMemoryError("cannot allocate a cipher context");
        }
        context = created;
        CLEANER.register(this, () -> C.EVP_CIPHER_CTX_free(created));
        check(C.EVP_EncryptInit_ex2(context, algorithm, 0, 0, 0));
    }

    private static CryptoLibrary load() {
        try {
            CryptoLibrary library =
                    LibraryLoader.create(CryptoLibrary.class).failImmediately().load("libcrypto.so.3");
            return library.OPENSSL_init_crypto(INIT_NO_LOAD_CONFIG | INIT_NO_ATEXIT, 0) == 1 ? library : null;
        } catch (LinkageError e) {
            return null;
        }
    }

    private static long fetch(String algorithm) {
        return C == null ? 0 : C.EVP_CIPHER_fetch(0, algorithm, 0);
    }

    void init(boolean encrypts, byte[] key, byte[] iv) {
        arguments.put(0, key).put(IV_AT, iv);
        encrypting = encrypts;
        start(address);
    }

    /** Starts another XTS data unit with the same key and direction. */
    void tweak(long number) {
        arguments.putLong(IV_AT, number);
        start(0);
    }

    private void start(long key) {
        check(
                encrypting
                        ? C.EVP_EncryptInit_ex2(context, 0, key, address + IV_AT, 0)
                        : C.EVP_DecryptInit_ex2(context, 0, key, address + IV_AT, 0));
    }

    void update(long in, long out, int length) {
        check(C.EVP_CipherUpdate(context, out, address + LENGTH_AT, in, length));
    }

    void writeTag(long tag) {
        check(C.EVP_CipherFinal_ex(context, tag, address + LENGTH_AT));
        check(C.EVP_CIPHER_CTX_ctrl(context, GET_TAG, TAG_BYTES, tag));
    }

    boolean verifyTag(long tag) {
        check(C.EVP_CIPHER_CTX_ctrl(context, SET_TAG, TAG_BYTES, tag));
        boolean valid = C.EVP_CipherFinal_ex(context, address, address + LENGTH_AT) == 1;
        Reference.reachabilityFence(this);
        return valid;
    }

    private void check(int result) {
        Reference.reachabilityFence(this);
        if (result != 1) {
            throw new IllegalStateException("a cipher function of libcrypto failed");
        }
    }
}

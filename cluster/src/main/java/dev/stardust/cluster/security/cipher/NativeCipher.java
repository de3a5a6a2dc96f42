package dev.stardust.cluster.security.cipher;

import com.kenai.jffi.MemoryIO;
import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import jnr.ffi.LibraryLoader;

/**
 * One AES context of the host's libgcrypt. The JDK has no XTS, and uses AES instructions only in code from the C2
 * compiler, which workers do not run. OpenSSL 3.0 takes 1.7 times as long on a CPU with VAES. Not thread safe.
 */
public final class NativeCipher {
    static final int AES_BYTES = 16;

    private static final int GCM = 9;
    private static final int XTS = 13;
    private static final int AES_128 = 7;
    private static final int AES_192 = 8;
    private static final int AES_256 = 9;
    private static final int KEY_BYTES = 32;
    static final CryptoLibrary C = load();
    static final Cleaner CLEANER = Cleaner.create();

    static final boolean AVAILABLE = C != null && acceptsNonces();

    private final ByteBuffer argument = ByteBuffer.allocateDirect(2 * KEY_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private final long address = addressOf(argument);
    private final long handle;
    private boolean encrypting;
    private long nextTweak = -1;

    private NativeCipher(int algorithm, int mode) {
        check(C.gcry_cipher_open(address, algorithm, mode, 0));
        long opened = argument.getLong(0);
        handle = opened;
        CLEANER.register(this, () -> C.gcry_cipher_close(opened));
    }

    static NativeCipher gcm(int keyBytes) {
        return new NativeCipher(keyBytes == 16 ? AES_128 : keyBytes == 24 ? AES_192 : AES_256, GCM);
    }

    /** Returns an AES-256-XTS context for a data key followed by a tweak key. Needs {@link AesGcm#loadLibrary}. */
    public static NativeCipher xts(boolean encrypts, byte[] keys) {
        NativeCipher cipher = new NativeCipher(AES_256, XTS);
        cipher.init(encrypts, keys);
        return cipher;
    }

    /** Returns the address of a direct buffer's position. Agrona would need JVM options that most commands lack. */
    static long addressOf(ByteBuffer direct) {
        return MemoryIO.getInstance().getDirectBufferAddress(direct) + direct.position();
    }

    private static CryptoLibrary load() {
        try {
            CryptoLibrary library =
                    LibraryLoader.create(CryptoLibrary.class).failImmediately().load("libgcrypt.so.20");
            return library.gcry_check_version("1.8.0") == 0 ? null : library;
        } catch (LinkageError e) {
            return null;
        }
    }

    /** In FIPS mode, the library may refuse to encrypt with a nonce that the caller has chosen. */
    private static boolean acceptsNonces() {
        try {
            NativeCipher trial = gcm(KEY_BYTES);
            trial.init(true, new byte[KEY_BYTES], new byte[AES_BYTES]);
            trial.update(trial.address, trial.address, AES_BYTES);
            return true;
        } catch (IllegalStateException e) {
            return false;
        }
    }

    void init(boolean encrypts, byte[] key, byte[] nonce) {
        init(encrypts, key);
        argument.put(0, nonce);
        check(C.gcry_cipher_setiv(handle, address, nonce.length));
    }

    private void init(boolean encrypts, byte[] key) {
        encrypting = encrypts;
        argument.put(0, key);
        check(C.gcry_cipher_setkey(handle, address, key.length));
    }

    /** Processes one XTS block. The library then increments the tweak by itself. */
    public void block(long number, long in, long out, int length) {
        if (number != nextTweak) {
            argument.putLong(0, number).putLong(Long.BYTES, 0);
            check(C.gcry_cipher_setiv(handle, address, AES_BYTES));
        }
        update(in, out, length);
        nextTweak = number + 1;
    }

    void authenticate(long data, int length) {
        check(C.gcry_cipher_authenticate(handle, data, length));
    }

    void update(long in, long out, int length) {
        check(
                encrypting
                        ? C.gcry_cipher_encrypt(handle, out, length, in, length)
                        : C.gcry_cipher_decrypt(handle, out, length, in, length));
    }

    void writeTag(long tag) {
        check(C.gcry_cipher_gettag(handle, tag, AES_BYTES));
    }

    boolean verifyTag(long tag) {
        return succeeded(C.gcry_cipher_checktag(handle, tag, AES_BYTES));
    }

    /** Also keeps the cleaner from closing the handle during the call that returned this code. */
    private boolean succeeded(int error) {
        try {
            return error == 0;
        } finally {
            Reference.reachabilityFence(this);
        }
    }

    private void check(int error) {
        if (!succeeded(error)) {
            throw new IllegalStateException("a cipher function of libgcrypt failed with error " + error);
        }
    }
}

package dev.stardust.chunk.crypto;

import dev.stardust.chunk.chunk.NativeBuffer;
import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import jnr.ffi.LibraryLoader;

/**
 * One AES-256 context of the host's libgcrypt. The JDK has no XTS, and uses AES instructions only in code from the C2
 * compiler, which workers do not run. OpenSSL 3.0 takes 1.7 times as long on a CPU with VAES. Not thread safe.
 */
final class NativeCipher {
    static final int GCM = 9;
    static final int XTS = 13;

    private static final int AES_256 = 9;
    private static final int AES_BYTES = 16;
    private static final CryptoLibrary C = load();
    private static final Cleaner CLEANER = Cleaner.create();

    static final boolean AVAILABLE = C != null && acceptsNonces();

    private final ByteBuffer argument =
            ByteBuffer.allocateDirect(2 * DataKey.BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private final long address = NativeBuffer.addressOf(argument);
    private final long handle;
    private boolean encrypting;
    private long nextTweak = -1;

    NativeCipher(int mode) {
        check(C.gcry_cipher_open(address, AES_256, mode, 0));
        long opened = argument.getLong(0);
        handle = opened;
        CLEANER.register(this, () -> C.gcry_cipher_close(opened));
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
            NativeCipher trial = new NativeCipher(GCM);
            trial.init(true, new byte[DataKey.BYTES], new byte[AES_BYTES]);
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

    void init(boolean encrypts, byte[] key) {
        encrypting = encrypts;
        argument.put(0, key);
        check(C.gcry_cipher_setkey(handle, address, key.length));
    }

    /** Processes one XTS block. The library then increments the tweak by itself. */
    void block(long number, long in, long out) {
        if (number != nextTweak) {
            argument.putLong(0, number).putLong(Long.BYTES, 0);
            check(C.gcry_cipher_setiv(handle, address, AES_BYTES));
        }
        update(in, out, Xts.BLOCK_BYTES);
        nextTweak = number + 1;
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

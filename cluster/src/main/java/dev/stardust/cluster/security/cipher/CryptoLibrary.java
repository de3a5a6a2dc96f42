package dev.stardust.cluster.security.cipher;

import jnr.ffi.annotations.IgnoreError;

/**
 * Binds the cipher functions of libgcrypt ({@code gcrypt.h}), which return 0 on success. Public only because jnr-ffi
 * implements it from another class loader. Internal: not part of the supported API.
 */
@IgnoreError
public interface CryptoLibrary {
    /** Initializes the library. Returns 0 if the library is older than that version. */
    long gcry_check_version(String oldest);

    int gcry_cipher_open(long handleAddress, int algorithm, int mode, int flags);

    void gcry_cipher_close(long handle);

    int gcry_cipher_setkey(long handle, long key, long length);

    int gcry_cipher_setiv(long handle, long iv, long length);

    int gcry_cipher_authenticate(long handle, long data, long length);

    int gcry_cipher_encrypt(long handle, long out, long outLength, long in, long inLength);

    int gcry_cipher_decrypt(long handle, long out, long outLength, long in, long inLength);

    int gcry_cipher_gettag(long handle, long tag, long length);

    int gcry_cipher_checktag(long handle, long tag, long length);
}

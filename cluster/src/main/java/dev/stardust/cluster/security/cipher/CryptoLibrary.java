package dev.stardust.cluster.security.cipher;

import jnr.ffi.annotations.IgnoreError;

/**
 * Binds the cipher and hash functions of libgcrypt ({@code gcrypt.h}), which return 0 on success. Public only because jnr-ffi
 * implements it from another class loader.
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

    int gcry_md_open(long handleAddress, int algorithm, int flags);

    void gcry_md_close(long handle);

    void gcry_md_reset(long handle);

    void gcry_md_write(long handle, long data, long length);

    /** Finishes the hash, and returns the address of its value. */
    long gcry_md_read(long handle, int algorithm);

    int gcry_kdf_derive(
            long password,
            long passwordLength,
            int algorithm,
            int hash,
            long salt,
            long saltLength,
            long rounds,
            long keyLength,
            long key);
}

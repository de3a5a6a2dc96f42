package dev.stardust.chunk.crypto;

import jnr.ffi.annotations.IgnoreError;

/**
 * Binds the cipher functions of OpenSSL 3 ({@code openssl/evp.h}). Public only because jnr-ffi implements it from
 * another class loader. Internal: not part of the supported API.
 */
@IgnoreError
public interface CryptoLibrary {
    int OPENSSL_init_crypto(long options, long settings);

    long EVP_CIPHER_fetch(long library, String algorithm, long properties);

    long EVP_CIPHER_CTX_new();

    void EVP_CIPHER_CTX_free(long context);

    /** EVP_CipherInit_ex2, which has six arguments, crashes when it is called through jnr-ffi. */
    int EVP_EncryptInit_ex2(long context, long cipher, long key, long iv, long parameters);

    int EVP_DecryptInit_ex2(long context, long cipher, long key, long iv, long parameters);

    int EVP_CipherUpdate(long context, long out, long outLength, long in, int length);

    int EVP_CipherFinal_ex(long context, long out, long outLength);

    int EVP_CIPHER_CTX_ctrl(long context, int command, int length, long address);
}

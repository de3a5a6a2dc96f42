package dev.stardust.chunk.chunk;

import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.PackedLibrary;
import java.io.IOException;
import java.io.UncheckedIOException;
import jnr.ffi.annotations.IgnoreError;

/**
 * Binds the C functions of libblake3 1.x ({@code blake3.h}, {@code blake3_impl.h}), which the blake3-jni jar ships for
 * Linux on x86-64. Addresses and sizes are plain longs, so calls copy nothing. Public only because jnr-ffi implements
 * it from another class loader; use {@link Blake3}.
 */
public interface Blake3Library {
    /** {@code sizeof(blake3_hasher)}, rounded up; 1912 in libblake3 1.x. */
    int HASHER_BYTES = 1920;

    @IgnoreError
    void blake3_hasher_init(long hasher);

    @IgnoreError
    void blake3_hasher_update(long hasher, long input, long length);

    @IgnoreError
    void blake3_hasher_finalize(long hasher, long output, long length);

    /** Hashes {@code count} inputs of {@code blocks} 64-byte blocks each into 32-byte chaining values, side by side. */
    @IgnoreError
    void blake3_hash_many(
            long inputs,
            long count,
            long blocks,
            long key,
            long counter,
            int incrementCounter,
            int flags,
            int flagsStart,
            int flagsEnd,
            long output);

    /** Loads the native library, or returns a Java implementation on other platforms. */
    static Blake3Library load() {
        if (!HostSystem.IS_LINUX || !System.getProperty("os.arch").equals("amd64")) {
            return new JavaBlake3();
        }
        try (NativeBuffer scratch = new NativeBuffer(HASHER_BYTES)) {
            try {
                return PackedLibrary.load(
                        Blake3Library.class, "/libblake3.so", library -> library.blake3_hasher_init(scratch.address()));
            } catch (IOException e) {
                throw new UncheckedIOException("cannot unpack libblake3.so into the temporary directory", e);
            }
        }
    }
}

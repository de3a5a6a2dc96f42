package dev.stardust.cluster.security.cipher;

import java.nio.BufferOverflowException;
import java.nio.ByteBuffer;
import java.nio.ReadOnlyBufferException;
import java.util.concurrent.atomic.AtomicLong;

/**
 * AES-GCM with a 16-byte tag, by libgcrypt or else by the JDK. Both produce the same bytes. The JDK's cipher runs at
 * about 40 MB/s until the C2 compiler has compiled it, which takes hundreds of megabytes. Buffers may overlap, and
 * direct buffers are fastest. Not thread-safe, and cheap to create.
 */
public final class AesGcm {
    public static final int TAG_BYTES = 16;
    public static final int NONCE_BYTES = 12;

    /** The JDK encrypts this much in the time that a new JVM needs to load the library, which short commands avoid. */
    private static final AtomicLong BYTES_UNTIL_LOADING = new AtomicLong(8 << 20);

    private static volatile boolean loaded;

    /** An implementation. It may rely on valid parameters, and on a writable output of sufficient size. */
    interface Engine {
        void encrypt(Parameters parameters, ByteBuffer plain, ByteBuffer out);

        boolean decrypt(Parameters parameters, ByteBuffer encrypted, ByteBuffer out);
    }

    /**
     * The parameters of one message.
     *
     * @param key 16, 24 or 32 bytes
     * @param nonce must not encrypt two messages under one key
     * @param associated data that is authenticated, but not encrypted
     */
    public record Parameters(byte[] key, byte[] nonce, byte[] associated) {
        public Parameters {
            if ((key.length != 16 && key.length != 24 && key.length != 32) || nonce.length == 0) {
                throw new IllegalArgumentException("AES-GCM needs a nonce, and a key of 16, 24 or 32 bytes");
            }
        }

        public Parameters(byte[] key, byte[] nonce) {
            this(key, nonce, new byte[0]);
        }
    }

    private Engine jdk;

    /** Loads libgcrypt for all later messages. Returns false if the host has none that works. */
    public static boolean loadLibrary() {
        boolean available = NativeCipher.AVAILABLE;
        loaded = available;
        return available;
    }

    static boolean isLoaded() {
        return loaded;
    }

    /** Writes the encrypted remaining bytes of {@code plain} and a tag to {@code out}, advancing both. */
    public void encrypt(Parameters parameters, ByteBuffer plain, ByteBuffer out) {
        requireSpace(out, (long) plain.remaining() + TAG_BYTES);
        engine(parameters, plain, out).encrypt(parameters, plain, out);
    }

    /** Reverses {@link #encrypt}. Returns false if the message is not authentic, and leaves none of its plain text. */
    public boolean decrypt(Parameters parameters, ByteBuffer encrypted, ByteBuffer out) {
        if (encrypted.remaining() < TAG_BYTES) {
            return false;
        }
        requireSpace(out, encrypted.remaining() - TAG_BYTES);
        return engine(parameters, encrypted, out).decrypt(parameters, encrypted, out);
    }

    private static void requireSpace(ByteBuffer out, long bytes) {
        if (out.isReadOnly()) {
            throw new ReadOnlyBufferException();
        }
        if (out.remaining() < bytes) {
            throw new BufferOverflowException();
        }
    }

    Engine engine(Parameters parameters, ByteBuffer in, ByteBuffer out) {
        if (parameters.nonce().length == NONCE_BYTES && (loaded || (isBulk(in, out) && loadLibrary()))) {
            return NativeGcm.ofThread();
        }
        if (jdk == null) {
            jdk = new JdkGcm();
        }
        return jdk;
    }

    private static boolean isBulk(ByteBuffer in, ByteBuffer out) {
        return (in.isDirect() && out.isDirect()) || BYTES_UNTIL_LOADING.addAndGet(-in.remaining()) < 0;
    }
}

package dev.stardust.cluster.security;

import java.io.IOException;

/** Encrypts keys with the cluster key, so that they can be stored in the cluster state. Methods block. */
public interface KeyWrapper {
    /** The cluster key is not on this host yet. A later attempt may succeed. */
    final class UnavailableException extends IOException {
        public UnavailableException(String message) {
            super(message);
        }
    }

    /**
     * Returns the encrypted key as text.
     *
     * @param context names the key's purpose; {@link #unwrap} needs the same text
     */
    String wrap(byte[] key, String context) throws IOException;

    /** Decrypts the result of {@link #wrap}. Fails if the text or the context differs. */
    byte[] unwrap(String wrapped, String context) throws IOException;
}

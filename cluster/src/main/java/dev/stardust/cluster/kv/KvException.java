package dev.stardust.cluster.kv;

/**
 * Thrown when the cluster state store does not respond, for example without a majority. The request may or may not have
 * applied.
 */
public final class KvException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public KvException(String message) {
        super(message);
    }

    public KvException(String message, Throwable cause) {
        super(message, cause);
    }
}

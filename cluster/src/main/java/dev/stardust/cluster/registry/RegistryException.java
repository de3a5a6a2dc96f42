package dev.stardust.cluster.registry;

/**
 * Thrown when the cluster state store does not respond, for example without a majority. The request may or may not have
 * applied.
 */
public final class RegistryException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public RegistryException(String message) {
        super(message);
    }

    public RegistryException(String message, Throwable cause) {
        super(message, cause);
    }
}

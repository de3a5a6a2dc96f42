package dev.stardust.chunk.ring;

/**
 * Signals that chunks could not be fetched from or stored on other hosts. The message names the chunk and the hosts.
 */
public final class ChunkTransferException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public ChunkTransferException(String message) {
        super(message);
    }

    public ChunkTransferException(String message, Throwable cause) {
        super(message, cause);
    }
}

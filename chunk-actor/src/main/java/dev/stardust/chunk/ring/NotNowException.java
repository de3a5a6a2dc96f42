package dev.stardust.chunk.ring;

/** Signals a chunk request that should be retried soon: the other host is overloaded or has another hash ring epoch. */
final class NotNowException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    NotNowException(String message) {
        super(message, null, false, false);
    }
}

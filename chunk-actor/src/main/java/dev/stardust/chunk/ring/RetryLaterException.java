package dev.stardust.chunk.ring;

/** Signals a chunk request that should be retried soon: the other host is overloaded or has another hash ring epoch. */
final class RetryLaterException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    RetryLaterException(String message) {
        super(message, null, false, false);
    }
}

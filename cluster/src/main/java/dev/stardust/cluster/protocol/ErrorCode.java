package dev.stardust.cluster.protocol;

/** The categories of user-visible errors, each with its command-line exit code. */
public enum ErrorCode {
    /** A defect or an unexpected failure. */
    INTERNAL(1),
    /** The request is invalid. */
    USAGE(2),
    NOT_FOUND(3),
    /** The object already exists, or was changed concurrently. */
    CONFLICT(4),
    TIMEOUT(5),
    /** The request is not possible now, because a prerequisite or capacity is missing. */
    REFUSED(6);

    private final int exitCode;

    ErrorCode(int exitCode) {
        this.exitCode = exitCode;
    }

    public int exitCode() {
        return exitCode;
    }
}

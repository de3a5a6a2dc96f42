package dev.stardust.chaos;

/**
 * An expected failure of a benchmark or test tool. It is printed as one line, without a stack trace, and sets the exit
 * code.
 */
public final class ToolException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** Exit code for a failed check or an internal error. */
    public static final int INTERNAL = 1;

    /** Exit code for an invalid option. */
    public static final int USAGE = 2;

    /** Exit code when a resource with the same name already exists. */
    public static final int CONFLICT = 4;

    /** Exit code for a timeout. */
    public static final int TIMEOUT = 5;

    /** Exit code when a prerequisite is missing. */
    public static final int REFUSED = 6;

    private final int exitCode;

    public ToolException(int exitCode, String message) {
        super(message);
        this.exitCode = exitCode;
    }

    public ToolException(int exitCode, String message, Throwable cause) {
        super(message, cause);
        this.exitCode = exitCode;
    }

    public int exitCode() {
        return exitCode;
    }

    /** Fails the run with the given message unless the condition is true. */
    public static void require(boolean holds, String otherwise) {
        if (!holds) {
            throw new ToolException(INTERNAL, otherwise);
        }
    }
}

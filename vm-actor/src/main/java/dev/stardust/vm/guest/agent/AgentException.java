package dev.stardust.vm.guest.agent;

import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;

/** Thrown when the guest agent rejects a request or cannot be reached. */
public final class AgentException extends IOException {
    private static final long serialVersionUID = 1;

    /** No such file, program or user in the guest (Linux's ENOENT). */
    public static final int NOT_FOUND = 2;

    /** Not allowed in the guest (Linux's EACCES). */
    public static final int NOT_ALLOWED = 13;

    /** The resource is already in use (Linux's EBUSY). */
    public static final int BUSY = 16;

    private final int errno;

    AgentException(String message, int errno) {
        super(message);
        this.errno = errno;
    }

    AgentException(String message) {
        this(message, 0);
    }

    /** Returns a copy with {@code what} as a prefix of the message. */
    public AgentException about(String what) {
        return new AgentException(what + ": " + getMessage(), errno);
    }

    /** Returns a copy with another message. */
    public AgentException withMessage(String message) {
        return new AgentException(message, errno);
    }

    /** Returns the guest's errno, or 0 if there is none. */
    public int errno() {
        return errno;
    }

    /** Returns the Linux error number of a failed request, or 0 if it has none. */
    public static int errnoOf(Throwable failure) {
        return Causes.of(failure) instanceof AgentException e ? e.errno() : 0;
    }
}

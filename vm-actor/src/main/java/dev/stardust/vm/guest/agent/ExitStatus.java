package dev.stardust.vm.guest.agent;

import java.io.IOException;
import java.util.List;

/**
 * The exit status of a command in a guest.
 *
 * @param code the exit code, 0 to 255; 128 plus the signal number if a signal killed it, as in a shell
 * @param signal the signal that killed it, or 0
 * @param outOfMemory whether the kernel killed it for lack of memory; known only for the main command
 */
public record ExitStatus(int code, int signal, boolean outOfMemory) {
    static final int MAX_SIGNAL = 64;

    private static final int MAX_CODE = 255;
    private static final int BY_SIGNAL = 128;
    private static final int ENOMEM = 12;

    public ExitStatus(int code, int signal) {
        this(code, signal, false);
    }

    /** Parses the agent's fields. @throws IOException if they are out of range */
    static ExitStatus of(List<AgentFields.Field> fields) throws IOException {
        long signal = AgentFields.number(fields, AgentFields.SIGNAL, 0);
        long code = AgentFields.number(fields, AgentFields.CODE, 0);
        if (signal < 0 || signal > MAX_SIGNAL || code < 0 || code > MAX_CODE) {
            throw new IOException("invalid exit status: code " + code + " and signal " + signal);
        }
        ExitStatus status = signal > 0 ? killed((int) signal) : returned((int) code);
        return new ExitStatus(status.code, status.signal, AgentFields.number(fields, AgentFields.ERRNO, 0) == ENOMEM);
    }

    /** Adds the fields that {@link #of} parses. */
    AgentFields addTo(AgentFields fields) {
        return fields.add(AgentFields.CODE, code)
                .add(AgentFields.SIGNAL, signal)
                .add(AgentFields.ERRNO, outOfMemory ? ENOMEM : 0);
    }

    public static ExitStatus returned(int code) {
        return new ExitStatus(code, 0);
    }

    static ExitStatus killed(int signal) {
        return new ExitStatus(BY_SIGNAL + signal, signal);
    }
}

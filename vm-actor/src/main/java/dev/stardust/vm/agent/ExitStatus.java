package dev.stardust.vm.agent;

import java.io.IOException;
import java.util.List;

/**
 * The exit status of a command in a guest.
 *
 * @param code the exit code, 0 to 255; 128 plus the signal number if a signal killed it, as in a shell
 * @param signal the signal that killed it, or 0
 */
public record ExitStatus(int code, int signal) {
    static final int MAX_SIGNAL = 64;

    private static final int MAX_CODE = 255;
    private static final int BY_SIGNAL = 128;

    /** Parses the agent's fields. @throws IOException if they are out of range */
    static ExitStatus of(List<AgentFields.Field> fields) throws IOException {
        long signal = AgentFields.number(fields, AgentFields.SIGNAL, 0);
        long code = AgentFields.number(fields, AgentFields.CODE, 0);
        if (signal < 0 || signal > MAX_SIGNAL || code < 0 || code > MAX_CODE) {
            throw new IOException("invalid exit status: code " + code + " and signal " + signal);
        }
        return signal > 0 ? killed((int) signal) : returned((int) code);
    }

    public static ExitStatus returned(int code) {
        return new ExitStatus(code, 0);
    }

    static ExitStatus killed(int signal) {
        return new ExitStatus(BY_SIGNAL + signal, signal);
    }
}

package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.vm.guest.ExecEvent;

/**
 * The response to a client that runs a command in a guest: a piece of output, or the command's status.
 *
 * @param data the command's output, at most 64 KiB
 * @param errors whether {@code data} is from standard error
 * @param taken how many input bytes were accepted; the client must send the rest again
 * @param started whether the command has started
 * @param ended whether the command has exited; no further parts follow
 * @param code the exit code, or 128 plus the signal that killed the command; 125, 126 or 127 as in a shell if it
 *     could not be started
 * @param error the reason for a failure; empty on success
 * @param more whether more output of the same stream is already waiting
 * @param moving whether the request had no effect because the VM is migrating, and must be repeated on the VM's host.
 *     Such a part also has {@code ended} and {@code error}.
 */
public record ExecOutput(
        byte[] data,
        boolean errors,
        int taken,
        boolean started,
        boolean ended,
        int code,
        String error,
        boolean more,
        boolean moving)
        implements ClusterMessage {
    private static final byte[] NOTHING = {};

    /** Creates a part for a VM that is not migrating. */
    public ExecOutput(
            byte[] data,
            boolean errors,
            int taken,
            boolean started,
            boolean ended,
            int code,
            String error,
            boolean more) {
        this(data, errors, taken, started, ended, code, error, more, false);
    }

    public static ExecOutput of(ExecEvent event) {
        if (event instanceof ExecEvent.Moving) {
            ExecOutput failed = failed("the VM is migrating. Try again when 'stardust ps' shows it as running");
            return new ExecOutput(NOTHING, false, 0, false, true, failed.code, failed.error, false, true);
        }
        if (event instanceof ExecEvent.Output output) {
            return new ExecOutput(output.data(), output.stderr(), 0, true, false, 0, "", output.more());
        }
        if (event instanceof ExecEvent.Idle idle) {
            return new ExecOutput(NOTHING, false, 0, idle.started(), false, 0, "", false);
        }
        if (event instanceof ExecEvent.Accepted accepted) {
            return new ExecOutput(NOTHING, false, accepted.bytes(), true, false, 0, "", false);
        }
        if (event instanceof ExecEvent.Exited exited) {
            return new ExecOutput(NOTHING, false, 0, true, true, exited.code(), "", false);
        }
        ExecEvent.Failed failed = (ExecEvent.Failed) event;
        return new ExecOutput(NOTHING, false, 0, false, true, failed.code(), failed.error(), false);
    }

    public static ExecOutput failed(String error) {
        return of(new ExecEvent.Failed(error));
    }

    /** Returns this part with different data. */
    public ExecOutput with(byte[] other) {
        return new ExecOutput(other, errors, taken, started, ended, code, error, more, moving);
    }
}

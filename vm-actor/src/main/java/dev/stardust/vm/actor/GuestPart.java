package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ClusterMessage;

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
 * @param more whether more output of the same stream is already waiting; always false from an older node
 */
public record GuestPart(
        byte[] data, boolean errors, int taken, boolean started, boolean ended, int code, String error, boolean more)
        implements ClusterMessage {
    private static final byte[] NOTHING = {};

    static GuestPart output(byte[] data, boolean errors, boolean more) {
        return new GuestPart(data, errors, 0, true, false, 0, "", more);
    }

    static GuestPart nothing(boolean started) {
        return new GuestPart(NOTHING, false, 0, started, false, 0, "", false);
    }

    static GuestPart taken(int bytes) {
        return new GuestPart(NOTHING, false, bytes, true, false, 0, "", false);
    }

    static GuestPart ended(int code) {
        return new GuestPart(NOTHING, false, 0, true, true, code, "", false);
    }

    static GuestPart failed(int code, String error) {
        return new GuestPart(NOTHING, false, 0, false, true, code, error, false);
    }

    /** Returns this part with different data. */
    public GuestPart with(byte[] other) {
        return new GuestPart(other, errors, taken, started, ended, code, error, more);
    }
}

package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;

/**
 * A part of a VM's serial log.
 *
 * @param data the bytes from the requested offset
 * @param next the offset for the next request
 * @param more whether more data is available now
 * @param error the reason for a failure; empty on success
 */
public record LogOutput(byte[] data, long next, boolean more, String error) implements ClusterMessage {
    public static LogOutput failed(String error) {
        return new LogOutput(new byte[0], 0, false, error);
    }
}

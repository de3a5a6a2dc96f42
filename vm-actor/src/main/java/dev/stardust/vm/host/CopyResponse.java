package dev.stardust.vm.host;

import dev.stardust.cluster.protocol.ClusterMessage;

/**
 * The response to one step of a file copy between a client and a guest.
 *
 * @param data bytes of the guest's file; may be empty
 * @param offset the position of {@code data} in the file, or where the client must continue sending; the file's
 *     size if only zeros remain
 * @param sizeBytes the size of the guest's file, once it is known
 * @param mode the file's permissions
 * @param done whether the transfer between the host and the guest is complete
 * @param error the reason for a failure; empty on success
 */
public record CopyResponse(byte[] data, long offset, long sizeBytes, int mode, boolean done, String error)
        implements ClusterMessage {
    private static final byte[] NOTHING = {};

    public static CopyResponse at(long offset) {
        return new CopyResponse(NOTHING, offset, 0, 0, false, "");
    }

    public static CopyResponse done(long sizeBytes, int mode) {
        return new CopyResponse(NOTHING, 0, sizeBytes, mode, true, "");
    }

    public static CopyResponse failed(String error) {
        return new CopyResponse(NOTHING, 0, 0, 0, false, error);
    }
}

package dev.stardust.vm.host;

/**
 * One step that a client requests during a file copy to or from a guest.
 *
 * @param what the kind of step
 * @param offset the position of {@code data} in the file, or the position to read from
 * @param data bytes for the guest's file, at most 64 KiB; may be empty
 */
public record CopyStep(What what, long offset, byte[] data) {
    /** The kinds of step. */
    public enum What {
        /** Uploads the next part of the file. Gaps between parts are zeros. */
        PUT,
        /** Polls the transfer between host and guest. Sent before the first GET, or after the last PUT. */
        FINISH,
        /** Downloads the next part of the guest's file. */
        GET,
        /** Closes the copy session. */
        LEAVE
    }
}

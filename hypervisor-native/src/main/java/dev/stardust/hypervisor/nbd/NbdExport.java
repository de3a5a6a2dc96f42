package dev.stardust.hypervisor.nbd;

import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.nio.charset.StandardCharsets;

/**
 * A disk that the NBD server exports.
 *
 * @param name the export name that clients request, 1 to 256 bytes of UTF-8
 * @param backend the disk, which must be thread-safe; the caller closes it after the server
 * @param readOnly whether all modifications are refused
 */
public record NbdExport(String name, BlockBackend backend, boolean readOnly) {
    private static final int MAX_NAME_BYTES = 256;

    public NbdExport {
        int bytes = name.getBytes(StandardCharsets.UTF_8).length;
        if (bytes == 0 || bytes > MAX_NAME_BYTES || name.indexOf('\0') >= 0) {
            throw new IllegalArgumentException("the NBD export name \"" + name + "\" must have 1 to " + MAX_NAME_BYTES
                    + " bytes and no NUL character");
        }
    }

    /** Returns the NBD transmission flags, which list the operations that a client may use. */
    int transmissionFlags() {
        int flags = Nbd.FLAG_HAS_FLAGS | Nbd.FLAG_SEND_FLUSH | Nbd.FLAG_SEND_FUA | Nbd.FLAG_CAN_MULTI_CONN;
        return flags | (readOnly ? Nbd.FLAG_READ_ONLY : Nbd.FLAG_SEND_TRIM | Nbd.FLAG_SEND_WRITE_ZEROES);
    }
}

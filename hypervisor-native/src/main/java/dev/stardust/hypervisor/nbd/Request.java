package dev.stardust.hypervisor.nbd;

/**
 * Parses and validates the header of an NBD request. One object is reused for successive requests.
 *
 * <pre>
 *  0       4       6      8        16       24          28
 *  +-------+-------+------+--------+--------+-----------+
 *  | magic | flags | type | cookie | offset | length u32|
 *  +-------+-------+------+--------+--------+-----------+
 * </pre>
 */
final class Request {
    static final int SIZE = 28;

    private int flags;
    private int type;
    private long cookie;
    private long offset;
    private long length;

    /** Parses a buffered request header. Returns false if it is invalid. */
    boolean parse(SocketInput from) {
        int magic = from.nextInt();
        flags = from.nextShort();
        type = from.nextShort();
        cookie = from.nextLong();
        offset = from.nextLong();
        length = Integer.toUnsignedLong(from.nextInt());
        return magic == Nbd.REQUEST_MAGIC;
    }

    int type() {
        return type;
    }

    boolean has(int flag) {
        return (flags & flag) != 0;
    }

    long cookie() {
        return cookie;
    }

    long offset() {
        return offset;
    }

    long length() {
        return length;
    }

    /** Validates the request. Returns an NBD error code, or 0 if it is valid and within the export. */
    int check(NegotiatedExport agreed) {
        if ((flags & ~allowedFlags()) != 0) {
            return Nbd.EINVAL;
        }
        return switch (type) {
            case Nbd.CMD_READ -> length > Nbd.MAX_PAYLOAD ? Nbd.EINVAL : inside(agreed, Nbd.EINVAL);
            case Nbd.CMD_WRITE, Nbd.CMD_WRITE_ZEROES -> change(agreed, Nbd.ENOSPC);
            case Nbd.CMD_TRIM -> change(agreed, Nbd.EINVAL);
            case Nbd.CMD_FLUSH -> offset == 0 && length == 0 ? 0 : Nbd.EINVAL;
            case Nbd.CMD_BLOCK_STATUS -> agreed.allocation() && length > 0 ? inside(agreed, Nbd.EINVAL) : Nbd.EINVAL;
            default -> Nbd.EINVAL;
        };
    }

    /** FUA is always allowed, because some clients set it on every command. */
    private int allowedFlags() {
        return switch (type) {
            case Nbd.CMD_WRITE_ZEROES -> Nbd.CMD_FLAG_FUA | Nbd.CMD_FLAG_NO_HOLE;
            case Nbd.CMD_BLOCK_STATUS -> Nbd.CMD_FLAG_FUA | Nbd.CMD_FLAG_REQ_ONE;
            default -> Nbd.CMD_FLAG_FUA;
        };
    }

    private int change(NegotiatedExport agreed, int outside) {
        return agreed.export().readOnly() ? Nbd.EPERM : inside(agreed, outside);
    }

    private int inside(NegotiatedExport agreed, int outside) {
        long sizeBytes = agreed.export().backend().sizeBytes(); // A container keeps its connection when its disk grows.
        return offset >= 0 && offset <= sizeBytes && length <= sizeBytes - offset ? 0 : outside;
    }
}

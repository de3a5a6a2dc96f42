package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.IoTask;
import java.io.IOException;
import java.nio.ByteOrder;
import java.util.function.LongSupplier;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Parses and executes a virtio block request (virtio 1.2, section 5.2.6). Call {@link #parse}, then start it.
 * One object is reused for successive requests, and standard requests do not allocate.
 *
 * <pre>
 *  readable                                                   writable
 *  0        4          8          16                          0             last
 *  +--------+----------+----------+---------------------+     +-------------+--------+
 *  | type   | reserved | sector   | data, or ranges     |     | data read   | status |
 *  +--------+----------+----------+---------------------+     +-------------+--------+
 *  range, 16 bytes, of what is to be discarded or zeroed
 *  +-----------------+---------------+----------------------------+
 *  | sector          | sectors, u32  | flags, u32: bit 0 unmap    |
 *  +-----------------+---------------+----------------------------+
 * </pre>
 */
final class BlockRequest extends IoTask {
    static final int HEADER_SIZE = 16;
    static final int RANGE_SIZE = 16;

    static final int T_IN = 0;
    static final int T_OUT = 1;
    static final int T_FLUSH = 4;
    static final int T_GET_ID = 8;
    static final int T_DISCARD = 11;
    static final int T_WRITE_ZEROES = 13;

    static final int S_OK = 0;
    static final int S_IOERR = 1;
    static final int S_UNSUPP = 2;

    static final int FLAG_UNMAP = 1;

    private static final ByteOrder LE = ByteOrder.LITTLE_ENDIAN;
    private static final int STATUS_SIZE = 1;

    private final BlockBackend backend;
    private final BlockConfig config;
    private final BlockSharing sharing;
    private final boolean readOnly;
    private final DirectBuffer serial;
    private final UnsafeBuffer header = new UnsafeBuffer(new byte[HEADER_SIZE + BlockConfig.MAX_RANGES * RANGE_SIZE]);
    private final LongSupplier clockNs;
    private boolean durable;
    private int type;
    private long sector;
    private long bytes;
    private long writtenBytes;
    private int responseBytes;
    private int status;
    private IOException failure;
    private long durationNs;

    BlockRequest(
            BlockBackend backend,
            BlockConfig config,
            BlockSharing sharing,
            boolean readOnly,
            DirectBuffer serial,
            LongSupplier clockNs) {
        this.backend = backend;
        this.config = config;
        this.sharing = sharing;
        this.readOnly = readOnly;
        this.serial = serial;
        this.clockNs = clockNs;
    }

    /**
     * Parses a request's header.
     *
     * @param driverCanFlush if false, a write is flushed before it completes
     * @throws dev.stardust.hypervisor.virtio.VirtioFaultException if the header is incomplete
     */
    void parse(DescriptorChain request, boolean driverCanFlush) {
        request.readFirst(header, HEADER_SIZE);
        assign(request);
        durable = !driverCanFlush;
        type = header.getInt(0, LE);
        sector = header.getLong(8, LE);
        bytes = switch (type) {
            case T_IN -> Math.max(0, request.writableBytes() - STATUS_SIZE);
            case T_OUT -> request.readableBytes() - HEADER_SIZE;
            default -> 0;
        };
    }

    int type() {
        return type;
    }

    long sector() {
        return sector;
    }

    /**
     * Returns the bytes to read or write. After a discard or write-zeroes request has run, returns the bytes cleared.
     */
    long bytes() {
        return bytes;
    }

    /** Returns the bytes written to the request's writable buffers, including the status. */
    long writtenBytes() {
        return writtenBytes;
    }

    /** A flush must cover the earlier writes of its queue, and the sharing requests cannot be repeated. */
    boolean waitsForEarlier() {
        return type == T_FLUSH || isExclusive();
    }

    boolean isExclusive() {
        return sharing.serves(type);
    }

    boolean succeeded() {
        return status == S_OK;
    }

    /** Returns the backend's exception, or null. */
    IOException failure() {
        return failure;
    }

    /** Returns why the request must be retried, or null if it is still running or has a result. */
    BackendWaitException blockedBy() {
        return isDone() && failure instanceof BackendWaitException wait ? wait : null;
    }

    long durationNs() {
        return durationNs;
    }

    @Override
    protected void perform() {
        long startNs = clockNs.getAsLong();
        long stamp = isExclusive() ? sharing.lock().writeLock() : sharing.lock().readLock();
        try {
            failure = null;
            status = execute();
            responseBytes = isExclusive() ? sharing.responseBytes() : 0;
        } catch (IOException e) {
            failure = e;
            status = S_IOERR;
        } finally {
            sharing.lock().unlock(stamp);
        }
        durationNs = clockNs.getAsLong() - startNs;
    }

    private int execute() throws IOException {
        return switch (type) {
            case T_IN -> read();
            case T_OUT -> write();
            case T_FLUSH -> flush();
            case T_GET_ID -> getId();
            case T_DISCARD, T_WRITE_ZEROES -> readOnly ? S_UNSUPP : clear();
            default -> sharing.serves(type) ? sharing.execute(type, chain()) : S_UNSUPP;
        };
    }

    /**
     * Writes the status byte.
     *
     * @throws dev.stardust.hypervisor.virtio.VirtioFaultException if the request has no writable byte
     */
    void answer() {
        chain().writeLast(status);
        boolean filled = status == S_OK && (type == T_IN || type == T_GET_ID);
        writtenBytes = filled ? chain().writableBytes() : STATUS_SIZE;
        if (status == S_OK) {
            writtenBytes += responseBytes;
        }
    }

    private boolean onDisk() {
        return bytes % BlockDevice.SECTOR_SIZE == 0 && config.contains(sector, bytes / BlockDevice.SECTOR_SIZE);
    }

    private int read() throws IOException {
        if (!onDisk()) {
            return S_IOERR;
        }
        BlockTransfer.read(backend, sector * BlockDevice.SECTOR_SIZE, chain(), 0, bytes);
        return S_OK;
    }

    private int write() throws IOException {
        if (readOnly || !onDisk()) {
            return S_IOERR;
        }
        if (sharing.isMapped(sector, bytes)) {
            return SharingRequests.S_MAPPED;
        }
        BlockTransfer.write(backend, sector * BlockDevice.SECTOR_SIZE, chain(), HEADER_SIZE);
        return written();
    }

    private int written() throws IOException {
        if (durable || !config.writeBack()) {
            backend.flush();
        }
        return S_OK;
    }

    private int flush() throws IOException {
        backend.flush();
        return S_OK;
    }

    private int getId() {
        if (chain().writableBytes() < BlockSettings.SERIAL_SIZE + STATUS_SIZE) {
            return S_IOERR;
        }
        chain().writeFirst(serial, BlockSettings.SERIAL_SIZE);
        return S_OK;
    }

    /** Validates all ranges, and then discards or zeroes them. */
    private int clear() throws IOException {
        bytes = 0;
        long length = chain().readableBytes() - HEADER_SIZE;
        if (length == 0 || length % RANGE_SIZE != 0 || length > BlockConfig.MAX_RANGES * RANGE_SIZE) {
            return S_IOERR;
        }
        int end = HEADER_SIZE + (int) length;
        chain().readFirst(header, end);
        for (int at = HEADER_SIZE; at < end; at += RANGE_SIZE) {
            int result = checkRange(at);
            if (result != S_OK) {
                return result;
            }
        }
        for (int at = HEADER_SIZE; at < end; at += RANGE_SIZE) {
            clearRange(at);
        }
        return written();
    }

    private int checkRange(int at) {
        int allowedFlags = type == T_WRITE_ZEROES ? FLAG_UNMAP : 0;
        if ((flags(at) & ~allowedFlags) != 0) {
            return S_UNSUPP;
        }
        boolean good = sectors(at) <= BlockConfig.MAX_RANGE_SECTORS && config.contains(firstSector(at), sectors(at));
        if (!good) {
            return S_IOERR;
        }
        return sharing.isMapped(firstSector(at), sectors(at) * BlockDevice.SECTOR_SIZE)
                ? SharingRequests.S_MAPPED
                : S_OK;
    }

    private void clearRange(int at) throws IOException {
        long offset = firstSector(at) * BlockDevice.SECTOR_SIZE;
        long length = sectors(at) * BlockDevice.SECTOR_SIZE;
        if (type == T_DISCARD || flags(at) == FLAG_UNMAP) {
            backend.discard(offset, length);
        } else {
            backend.writeZeroes(offset, length);
        }
        bytes += length;
    }

    private long firstSector(int at) {
        return header.getLong(at, LE);
    }

    private long sectors(int at) {
        return Integer.toUnsignedLong(header.getInt(at + 8, LE));
    }

    private int flags(int at) {
        return header.getInt(at + 12, LE);
    }
}

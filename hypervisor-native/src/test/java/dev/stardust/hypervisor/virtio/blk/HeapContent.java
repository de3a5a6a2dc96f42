package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.virtio.HostileSubject;
import java.io.IOException;
import java.util.HexFormat;
import java.util.zip.CRC32C;

/** Presents a disk in memory as chunks that are not aligned to sectors, and validates the device's calls. */
public final class HeapContent implements DiskContent {
    static final int CHUNK_BYTES = 100;

    String identity = "ab".repeat(DiskExtent.HASH_BYTES);
    long prefetchedBytes;

    /** The number of calls to {@link #open} that must wait. */
    int waits;

    Runnable onOpen = () -> {};

    private final HeapDisk disk;

    HeapContent(HeapDisk disk) {
        this.disk = disk;
    }

    @Override
    public String identity() {
        return identity;
    }

    @Override
    public DiskExtent describe(long offset) {
        check(offset, 1);
        int start = (int) offset / CHUNK_BYTES * CHUNK_BYTES;
        int length = Math.min(CHUNK_BYTES, disk.bytes().length - start);
        CRC32C crc = new CRC32C();
        crc.update(disk.bytes(), start, length);
        return new DiskExtent(
                DiskExtent.Kind.SHARED,
                start,
                length,
                HexFormat.of().toHexDigits(crc.getValue()).repeat(4));
    }

    @Override
    public void prefetch(long offset, long length) {
        check(offset, length);
        prefetchedBytes += length;
    }

    @Override
    public int open(DiskExtent chunk) throws IOException {
        HostileSubject.expect(describe(chunk.offset()).equals(chunk), "the disk does not have " + chunk);
        onOpen.run();
        if (waits > 0) {
            waits--;
            throw new BackendWaitException("waiting", Long.MAX_VALUE, new IOException("not yet"));
        }
        int fd = Libc.memoryFile("chunk", DiskExtent.MAX_CHUNK_BYTES);
        try (MappedMemory file = MappedMemory.shared(fd, chunk.length())) {
            disk.read(chunk.offset(), file.address(), chunk.length());
        }
        return fd;
    }

    private void check(long offset, long length) {
        HostileSubject.expect(
                offset >= 0 && length > 0 && length <= disk.sizeBytes() - offset, length + " bytes at " + offset);
    }
}

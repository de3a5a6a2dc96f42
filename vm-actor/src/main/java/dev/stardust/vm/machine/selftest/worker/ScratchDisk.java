package dev.stardust.vm.machine.selftest.worker;

import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import org.agrona.concurrent.UnsafeBuffer;

/** The self-test's disk, in memory. It keeps its content when it is closed, for the restored machine. */
final class ScratchDisk implements BlockBackend {
    private final UnsafeBuffer bytes = new UnsafeBuffer(new byte[1 << 20]);

    @Override
    public long sizeBytes() {
        return bytes.capacity();
    }

    @Override
    public void read(long offset, long address, int length) {
        new UnsafeBuffer(address, length).putBytes(0, bytes, (int) offset, length);
    }

    @Override
    public void write(long offset, long address, int length) {
        bytes.putBytes((int) offset, new UnsafeBuffer(address, length), 0, length);
    }

    @Override
    public void writeZeroes(long offset, long length) {
        bytes.setMemory((int) offset, (int) length, (byte) 0);
    }

    @Override
    public void flush() {}

    @Override
    public void close() {}
}

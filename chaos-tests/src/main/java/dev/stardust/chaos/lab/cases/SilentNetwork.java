package dev.stardust.chaos.lab.cases;

import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.virtio.net.NetBackend;
import org.agrona.concurrent.UnsafeBuffer;

/** A network backend that accepts and discards every frame, and receives none. */
public final class SilentNetwork implements NetBackend {
    private static final int VECTOR_BYTES = 16;

    private final EventFd readable = new EventFd();
    private final EventFd writable = new EventFd();

    @Override
    public long offloads() {
        return 0;
    }

    @Override
    public void useOffloads(long features) {}

    @Override
    public int readableFd() {
        return readable.fd();
    }

    @Override
    public int writableFd() {
        return writable.fd();
    }

    @Override
    public int read(long address, int length) {
        return 0;
    }

    @Override
    public int write(long vectors, int count) {
        UnsafeBuffer buffer = new UnsafeBuffer(vectors, count * VECTOR_BYTES);
        long bytes = 0;
        for (int i = 0; i < count; i++) {
            bytes += buffer.getLong(i * VECTOR_BYTES + Long.BYTES);
        }
        return (int) bytes;
    }

    @Override
    public void close() {
        readable.close();
        writable.close();
    }
}

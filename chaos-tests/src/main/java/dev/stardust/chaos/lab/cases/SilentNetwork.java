package dev.stardust.chaos.lab.cases;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.virtio.net.NetBackend;

/** A network backend that drops every frame and receives none. */
final class SilentNetwork implements NetBackend {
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
        return -Errno.ENODEV;
    }

    @Override
    public void close() {
        readable.close();
        writable.close();
    }
}

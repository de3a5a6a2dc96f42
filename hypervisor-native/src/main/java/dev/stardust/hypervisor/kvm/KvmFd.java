package dev.stardust.hypervisor.kvm;

import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Base class for a file descriptor that accepts KVM ioctls. The object owns the descriptor and closes it once. */
abstract class KvmFd implements AutoCloseable {
    private final int fd;
    private boolean closed;

    KvmFd(int fd) {
        this.fd = fd;
    }

    int fd() {
        return fd;
    }

    /** Allocates zeroed native memory for a kernel structure. */
    static UnsafeBuffer struct(int size) {
        return new UnsafeBuffer(ByteBuffer.allocateDirect(size));
    }

    /**
     * Issues an ioctl whose argument is a number or an address.
     *
     * @return the kernel's result, never negative
     * @throws KvmException if the ioctl fails
     */
    final int call(KvmIoctl request, long argument) {
        int result;
        int errno = 0;
        do {
            result = Libc.C.ioctl(fd, request.number(), argument);
        } while (result < 0 && (errno = Libc.errno()) == Errno.EINTR);
        if (result < 0) {
            throw new KvmException(request + " failed: " + Errno.text(errno), errno);
        }
        return result;
    }

    /** Like {@link #call(KvmIoctl, long)}, with a structure in native memory as the argument. */
    final int call(KvmIoctl request, UnsafeBuffer struct) {
        if (struct.byteArray() != null) {
            throw new IllegalArgumentException(request + " needs native memory");
        }
        try {
            return call(request, struct.addressOffset());
        } finally {
            Reference.reachabilityFence(struct);
        }
    }

    @Override
    public void close() {
        if (!closed) {
            closed = true;
            Libc.C.close(fd);
        }
    }
}

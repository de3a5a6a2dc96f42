package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.libc.Epoll;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A network backend that uses a TAP interface of the host (the kernel's {@code Documentation/networking/tuntap.rst}).
 * It supports checksum and segmentation offloads in both directions.
 */
public final class TapBackend implements NetBackend {
    private static final Logger LOG = LoggerFactory.getLogger(TapBackend.class);
    private static final String DEVICE = "/dev/net/tun";
    private static final int FLAGS = TunIoctl.IFF_TAP | TunIoctl.IFF_NO_PI | TunIoctl.IFF_VNET_HDR;
    private static final int F_SETFL = 4;

    private final int fd;
    private final Epoll writable = new Epoll(1);
    private boolean closed;

    /**
     * Takes ownership of a descriptor from {@link #openDescriptor}, which another process may have passed on.
     *
     * @throws IllegalArgumentException if it is not such a descriptor; it is then left open
     */
    public TapBackend(int fd) {
        this.fd = fd;
        try {
            prepare();
        } catch (RuntimeException e) {
            writable.close();
            throw e;
        }
    }

    private void prepare() {
        ByteBuffer request = request("");
        if (Libc.C.ioctl(fd, TunIoctl.TUNGETIFF, Libc.address(request)) < 0
                || (request.getShort(TunIoctl.IFREQ_FLAGS_OFFSET) & FLAGS) != FLAGS) {
            throw new IllegalArgumentException(
                    "file descriptor " + fd + " is not a TAP interface with virtio-net headers");
        }
        ByteBuffer headerBytes = ByteBuffer.allocateDirect(Integer.BYTES).order(ByteOrder.nativeOrder());
        headerBytes.putInt(0, HEADER_BYTES);
        try {
            Libc.check(Libc.C.ioctl(fd, TunIoctl.TUNSETVNETHDRSZ, Libc.address(headerBytes)), "TUNSETVNETHDRSZ");
        } finally {
            Reference.reachabilityFence(headerBytes);
            Reference.reachabilityFence(request);
        }
        Libc.check(Libc.C.fcntl(fd, F_SETFL, OpenFlags.READ_WRITE | OpenFlags.NONBLOCK), "fcntl of a tap");
        writable.addWritableEdge(fd, 0);
    }

    /** Opens a tap that exists; see {@link #openDescriptor}. */
    public static TapBackend open(String name) {
        int fd = openDescriptor(name);
        try {
            return new TapBackend(fd);
        } catch (RuntimeException e) {
            Libc.C.close(fd);
            throw e;
        }
    }

    /**
     * Opens an existing TAP interface. Only one process can have it open, and it must be the owner or have
     * CAP_NET_ADMIN. The caller owns the descriptor.
     */
    public static int openDescriptor(String name) {
        ByteBuffer request = request(name);
        if (Libc.C.if_nametoindex(Libc.address(request)) == 0) {
            // Otherwise the kernel would create a new interface that is not attached to any bridge.
            throw new NativeException("opening TAP interface " + name, Errno.ENODEV);
        }
        int fd = Libc.open(DEVICE, OpenFlags.READ_WRITE | OpenFlags.NONBLOCK);
        try {
            Libc.check(
                    Libc.C.ioctl(fd, TunIoctl.TUNSETIFF, Libc.address(request)),
                    "opening TAP interface " + name
                            + " (it must not be in use, and you must own it or have CAP_NET_ADMIN)");
            return fd;
        } catch (NativeException e) {
            Libc.C.close(fd);
            throw e;
        } finally {
            Reference.reachabilityFence(request);
        }
    }

    private static ByteBuffer request(String name) {
        byte[] bytes = name.getBytes(StandardCharsets.US_ASCII);
        if (bytes.length >= TunIoctl.IFREQ_NAME_BYTES) {
            throw new IllegalArgumentException("the TAP interface name " + name + " is longer than 15 characters");
        }
        ByteBuffer request = ByteBuffer.allocateDirect(TunIoctl.IFREQ_BYTES).order(ByteOrder.nativeOrder());
        return request.put(0, bytes).putShort(TunIoctl.IFREQ_FLAGS_OFFSET, (short) FLAGS);
    }

    @Override
    public long offloads() {
        return NetFeatures.OFFLOADS;
    }

    @Override
    public void useOffloads(long features) {
        int flags = 0;
        if ((features & NetFeatures.GUEST_CSUM) != 0) {
            // Large frames have partial checksums, so the kernel accepts TSO only together with checksum offload.
            flags = TunIoctl.TUN_F_CSUM
                    | ((features & NetFeatures.GUEST_TSO4) != 0 ? TunIoctl.TUN_F_TSO4 : 0)
                    | ((features & NetFeatures.GUEST_TSO6) != 0 ? TunIoctl.TUN_F_TSO6 : 0);
        }
        if (Libc.C.ioctl(fd, TunIoctl.TUNSETOFFLOAD, flags) < 0) {
            LOG.warn(
                    "the TAP interface rejected the offload flags 0x{}: {}",
                    Integer.toHexString(flags),
                    Errno.text(Libc.errno()));
        }
    }

    @Override
    public int readableFd() {
        return fd;
    }

    @Override
    public int writableFd() {
        return writable.fd();
    }

    @Override
    public int read(long address, int length) {
        return result(Libc.C.read(fd, address, length));
    }

    @Override
    public int write(long vectors, int count) {
        return result(Libc.C.writev(fd, vectors, count));
    }

    private static int result(long bytes) {
        if (bytes >= 0) {
            return (int) bytes;
        }
        int errno = Libc.errno();
        return errno == Errno.EAGAIN || errno == Errno.EINTR ? 0 : -errno;
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            writable.close();
            Libc.check(Libc.C.close(fd), "close of a tap");
        }
    }
}

package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;

/**
 * Operations on non-blocking, close-on-exec Unix stream sockets, by file descriptor. The frequently called methods do
 * not allocate, and return a negative errno instead of throwing.
 */
public final class UnixSocket {
    private static final int SOCK_STREAM = 1;
    private static final int SOCK_DGRAM = 2;
    private static final int SOCK_NONBLOCK = 04000;
    private static final int SOCK_CLOEXEC = 02000000;
    private static final int MSG_PEEK = 2;
    private static final int MSG_NOSIGNAL = 0x4000;
    private static final int SHUT_RD = 0;
    private static final int SHUT_WR = 1;
    private static final int F_SETFL = 4;
    private static final int OWNER_ONLY = 0600;
    private static final int SYS_RECVMSG = 47;
    private static final int MSG_CMSG_CLOEXEC = 0x4000_0000;

    /** Buffer layout: a msghdr, its iovec, and a cmsghdr with space for one descriptor. */
    private static final int VECTOR_AT = 56;

    private static final int CONTROL_AT = 72;
    private static final int CONTROL_BYTES = 20;

    private UnixSocket() {}

    /**
     * Listens on a path that only this user can access, replacing a stale socket.
     *
     * @throws NativeException if another process is listening on the path, or the path cannot be used
     */
    public static int listen(Path path, int backlog) {
        UnixAddress address = UnixAddress.of(path.toString());
        int fd = Libc.check(open(), "socket");
        try {
            // Set the mode before binding, so that other users can never connect.
            Libc.check(Libc.C.fchmod(fd, OWNER_ONLY), "fchmod of a socket");
            int bound = bind(fd, address);
            if (bound == -Errno.EADDRINUSE && isStale(path, address)) {
                Files.delete(path);
                bound = bind(fd, address);
            }
            if (bound < 0) {
                throw new NativeException("listening at " + path, -bound);
            }
            Libc.check(Libc.C.listen(fd, backlog), "listen");
            return fd;
        } catch (IOException e) {
            Libc.C.close(fd);
            throw new UncheckedIOException("cannot replace the socket " + path + ": " + e.getMessage(), e);
        } catch (RuntimeException e) {
            Libc.C.close(fd);
            throw e;
        }
    }

    private static int bind(int fd, UnixAddress address) {
        try {
            return Libc.C.bind(fd, address.address(), address.length()) < 0 ? -Libc.errno() : 0;
        } finally {
            Reference.reachabilityFence(address);
        }
    }

    /** Checks the file type first, because a regular file also refuses connections and must not be deleted. */
    private static boolean isStale(Path path, UnixAddress address) throws IOException {
        BasicFileAttributes found = Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
        if (!found.isOther()) {
            return false;
        }
        int fd = connect(address);
        if (fd >= 0) {
            Libc.C.close(fd);
        }
        return fd == -Errno.ECONNREFUSED;
    }

    private static int open() {
        return Libc.C.socket(UnixAddress.AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    }

    /** Returns a new connection's descriptor, or a negative errno. EAGAIN means that no connection is pending. */
    public static int accept(int listener) {
        int fd = Libc.C.accept4(listener, 0, 0, SOCK_NONBLOCK | SOCK_CLOEXEC);
        return fd < 0 ? -Libc.errno() : fd;
    }

    /** Switches a connection to blocking mode. {@link #endReading} and {@link #endWriting} unblock pending calls. */
    public static void makeBlocking(int fd) {
        Libc.check(Libc.C.fcntl(fd, F_SETFL, 0), "fcntl of a socket");
    }

    /** Returns the connected descriptor, or a negative errno. EAGAIN means that the listener's backlog is full. */
    public static int connect(UnixAddress address) {
        return connect(open(), address);
    }

    /** Like {@link #connect(UnixAddress)}, for a datagram socket. */
    static int connectDatagrams(UnixAddress address) {
        return connect(Libc.C.socket(UnixAddress.AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), address);
    }

    private static int connect(int fd, UnixAddress address) {
        if (fd < 0) {
            return -Libc.errno();
        }
        try {
            if (Libc.C.connect(fd, address.address(), address.length()) < 0) {
                int error = Libc.errno();
                Libc.C.close(fd);
                return -error;
            }
            return fd;
        } finally {
            Reference.reachabilityFence(address);
        }
    }

    /** Returns the number of bytes sent, or a negative errno. Never raises SIGPIPE. */
    public static long send(int fd, long address, long length) {
        long sent = Libc.C.send(fd, address, length, MSG_NOSIGNAL);
        return sent < 0 ? -Libc.errno() : sent;
    }

    /** Returns the number of bytes read, 0 at the end of the stream, or a negative errno. */
    public static long receive(int fd, long address, long length) {
        long received = Libc.C.recv(fd, address, length, 0);
        return received < 0 ? -Libc.errno() : received;
    }

    /** Like {@link #receive}, but does not consume the bytes. */
    public static long peek(int fd, long address, long length) {
        long received = Libc.C.recv(fd, address, length, MSG_PEEK);
        return received < 0 ? -Libc.errno() : received;
    }

    /** Returns whether a result is EAGAIN, that is, the call would block. */
    public static boolean isNotNow(long result) {
        return result == -Errno.EAGAIN;
    }

    /** Shuts down the sending direction. The peer reads the remaining data and then end-of-file. Errors are ignored. */
    public static void endWriting(int fd) {
        Libc.C.shutdown(fd, SHUT_WR);
    }

    /** Shuts down the receiving direction, so that the peer's writes fail. Errors are ignored. */
    public static void endReading(int fd) {
        Libc.C.shutdown(fd, SHUT_RD);
    }

    /**
     * Receives {@code length} bytes and a close-on-exec file descriptor. Returns the descriptor, or -1 if either is
     * missing.
     */
    public static int receiveFile(int fd, long address, int length) {
        ByteBuffer envelope =
                ByteBuffer.allocateDirect(CONTROL_AT + CONTROL_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        long at = Libc.address(envelope);
        envelope.asLongBuffer()
                .put(new long[] {0, 0, at + VECTOR_AT, 1, at + CONTROL_AT, CONTROL_BYTES, 0, address, length});
        long received = Libc.C.syscall(SYS_RECVMSG, fd, at, MSG_CMSG_CLOEXEC, 0, 0, 0);
        int file = envelope.getLong(CONTROL_AT) == CONTROL_BYTES
                ? envelope.getInt(CONTROL_AT + CONTROL_BYTES - Integer.BYTES)
                : -1;
        if (file >= 0 && received != length) {
            Libc.C.close(file);
            return -1;
        }
        return file;
    }
}

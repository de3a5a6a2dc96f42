package dev.stardust.hypervisor.virtio.fs;

import dev.stardust.hypervisor.libc.Epoll;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.UnixAddress;
import dev.stardust.hypervisor.libc.UnixSocket;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryBlock;
import dev.stardust.hypervisor.memory.MemoryRegion;
import dev.stardust.hypervisor.virtio.RemoteQueue;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * The front end of the vhost-user protocol (QEMU's docs/interop/vhost-user.rst). It shares a guest's memory and
 * virtqueues with a backend process that serves them. Messages use the host's byte order and have this format:
 *
 * <pre>
 *  0         4       8       12
 *  +---------+-------+-------+-----------------+
 *  | request | flags | size  | payload of size | ... and descriptors beside it
 *  +---------+-------+-------+-----------------+
 * </pre>
 *
 * Not thread-safe.
 */
final class VhostUser implements AutoCloseable {
    /** The feature bit that announces protocol features such as {@link #REPLY_ACK}. */
    static final long PROTOCOL_FEATURES = 1L << 30;

    /** The backend acknowledges, on request, messages that have no reply of their own. */
    static final long REPLY_ACK = 1L << 3;

    static final int GET_FEATURES = 1;
    static final int SET_FEATURES = 2;
    static final int SET_OWNER = 3;
    static final int SET_MEM_TABLE = 5;
    static final int SET_VRING_NUM = 8;
    static final int SET_VRING_ADDR = 9;
    static final int SET_VRING_BASE = 10;
    static final int GET_VRING_BASE = 11;
    static final int SET_VRING_KICK = 12;
    static final int SET_VRING_CALL = 13;
    static final int GET_PROTOCOL_FEATURES = 15;
    static final int SET_PROTOCOL_FEATURES = 16;
    static final int SET_VRING_ENABLE = 18;

    static final int HEADER_BYTES = 12;
    static final int VERSION = 1;
    static final int IS_REPLY = 4;
    static final int NEEDS_REPLY = 8;
    static final int MOST_REGIONS = 8;

    private static final int REGION_BYTES = 32;
    private static final int MOST_BYTES = HEADER_BYTES + Long.BYTES + MOST_REGIONS * REGION_BYTES;
    private static final int VERSION_MASK = 3;

    /**
     * The buffer layout for sendmsg(2): {@code struct msghdr}, one {@code struct iovec}, {@code struct cmsghdr} and the
     * descriptors.
     */
    private static final int VECTOR_AT = 56;

    private static final int CONTROL_AT = 72;
    private static final int CONTROL_HEADER_BYTES = 16;
    private static final int SOL_SOCKET = 1;
    private static final int SCM_RIGHTS = 1;
    private static final int MSG_NOSIGNAL = 0x4000;

    /** The backend replies immediately, unless it must first finish a guest request. */
    private static final int ANSWER_MS = 30_000;

    private final int fd;
    private final Epoll readable = new Epoll(1);
    private final ByteBuffer message = direct(MOST_BYTES);
    private final ByteBuffer envelope = direct(CONTROL_AT + CONTROL_HEADER_BYTES + MOST_REGIONS * Integer.BYTES);
    private final long features;
    private boolean acknowledges;
    private boolean closed;

    /**
     * Takes ownership of a connection and negotiates the backend's features.
     *
     * @param fd a non-blocking stream socket
     */
    VhostUser(int fd) {
        this.fd = fd;
        try {
            readable.add(fd, 0);
            features = ask(GET_FEATURES);
            tell(SET_OWNER);
            if ((features & PROTOCOL_FEATURES) != 0) {
                boolean can = (ask(GET_PROTOCOL_FEATURES) & REPLY_ACK) != 0;
                tell(SET_PROTOCOL_FEATURES, can ? REPLY_ACK : 0);
                acknowledges = can;
            }
        } catch (RuntimeException e) {
            close();
            throw e;
        }
    }

    /**
     * Connects to a backend's socket.
     *
     * @throws NativeException if no backend is listening
     */
    static VhostUser connect(String socket) {
        int fd = UnixSocket.connect(UnixAddress.of(socket));
        if (fd < 0) {
            throw new NativeException("connect to " + socket, -fd);
        }
        return new VhostUser(fd);
    }

    private static ByteBuffer direct(int bytes) {
        return ByteBuffer.allocateDirect(bytes).order(ByteOrder.nativeOrder());
    }

    /** Returns the connection's descriptor, which becomes readable when the backend disconnects. */
    int fd() {
        return fd;
    }

    /** Returns whether the backend has closed the connection. */
    boolean isOver() {
        long found = UnixSocket.peek(fd, Libc.address(message), 1);
        return found <= 0 && !UnixSocket.isNotNow(found);
    }

    /**
     * Sends the negotiated features and the guest's memory table to the backend.
     *
     * @throws IllegalStateException if the backend lacks a feature, or the memory cannot be shared
     */
    void begin(long agreed, GuestMemory memory) {
        if ((agreed & ~features) != 0) {
            throw new IllegalStateException(
                    "the vhost-user backend lacks the virtio features 0x" + Long.toHexString(agreed & ~features));
        }
        tell(SET_FEATURES, agreed | (features & PROTOCOL_FEATURES));
        int[] files = memory.blocks().stream()
                .flatMapToInt(block -> block.regions().stream().mapToInt(region -> block.file()))
                .toArray();
        if (memory.file() < 0 || files.length > MOST_REGIONS) {
            throw new IllegalStateException("the VM's memory cannot be shared with another process");
        }
        payload().putInt(files.length).putInt(0);
        for (MemoryBlock block : memory.blocks()) {
            for (MemoryRegion region : block.regions()) {
                message.putLong(region.guestAddress()).putLong(region.sizeBytes());
                message.putLong(region.address()).putLong(region.address() - block.address());
            }
        }
        exchange(SET_MEM_TABLE, files);
    }

    /**
     * Starts a queue in the backend at index 0.
     *
     * @param called signalled when the driver should be interrupted
     */
    void start(int index, RemoteQueue queue, GuestMemory memory, int called) {
        tell(SET_VRING_NUM, index, queue.size());
        tell(SET_VRING_BASE, index, 0);
        payload().putInt(index).putInt(0);
        message.putLong(memory.checkedAddress(queue.descriptors(), 0));
        message.putLong(memory.checkedAddress(queue.device(), 0));
        message.putLong(memory.checkedAddress(queue.driver(), 0)).putLong(0);
        exchange(SET_VRING_ADDR);
        payload().putLong(index);
        exchange(SET_VRING_CALL, called);
        payload().putLong(index);
        exchange(SET_VRING_KICK, queue.notified().fd());
        if ((features & PROTOCOL_FEATURES) != 0) {
            tell(SET_VRING_ENABLE, index, 1);
        }
    }

    /** Stops a queue. When this returns, the backend no longer accesses guest memory for it. */
    void stop(int index) {
        payload().putInt(index).putInt(0);
        answered(GET_VRING_BASE);
    }

    /** Starts a message and returns the buffer for its payload. */
    private ByteBuffer payload() {
        return message.clear().position(HEADER_BYTES);
    }

    private long ask(int request) {
        payload();
        return answered(request);
    }

    /** Sends the prepared message and returns the value in the reply. */
    private long answered(int request) {
        send(request, VERSION);
        receive(request);
        return message.getLong(HEADER_BYTES);
    }

    private void tell(int request) {
        payload();
        exchange(request);
    }

    private void tell(int request, long value) {
        payload().putLong(value);
        exchange(request);
    }

    private void tell(int request, int index, int value) {
        payload().putInt(index).putInt(value);
        exchange(request);
    }

    /** Sends the prepared message and checks the acknowledgement, if the backend supports it. */
    private void exchange(int request, int... files) {
        send(request, acknowledges ? VERSION | NEEDS_REPLY : VERSION, files);
        if (acknowledges) {
            receive(request);
            if (message.getLong(HEADER_BYTES) != 0) {
                throw new IllegalStateException("the vhost-user backend refused request " + request);
            }
        }
    }

    private void send(int request, int flags, int... files) {
        int length = message.position();
        message.putInt(0, request).putInt(Integer.BYTES, flags).putInt(2 * Integer.BYTES, length - HEADER_BYTES);
        long at = Libc.address(envelope);
        int control = files.length == 0 ? 0 : CONTROL_HEADER_BYTES + files.length * Integer.BYTES;
        envelope.clear();
        envelope.putLong(0).putLong(0); // No destination address.
        envelope.putLong(at + VECTOR_AT).putLong(1);
        envelope.putLong(control == 0 ? 0 : at + CONTROL_AT).putLong(control).putLong(0);
        envelope.putLong(Libc.address(message)).putLong(length);
        envelope.putLong(control).putInt(SOL_SOCKET).putInt(SCM_RIGHTS);
        for (int file : files) {
            envelope.putInt(file);
        }
        try {
            long sent = Libc.C.sendmsg(fd, at, MSG_NOSIGNAL);
            if (sent != length) {
                throw new NativeException("sending to the vhost-user backend", sent < 0 ? Libc.errno() : Errno.EPROTO);
            }
        } finally {
            Reference.reachabilityFence(envelope);
            Reference.reachabilityFence(message);
        }
    }

    /** Reads the reply to a request into the message buffer. Its payload always has eight bytes. */
    private void receive(int request) {
        int wanted = HEADER_BYTES + Long.BYTES;
        long end = System.nanoTime() + ANSWER_MS * 1_000_000L;
        int got = 0;
        while (got < wanted) {
            long more = UnixSocket.receive(fd, Libc.address(message) + got, wanted - got);
            if (UnixSocket.isNotNow(more) || more == -Errno.EINTR) {
                if (System.nanoTime() > end) {
                    throw new IllegalStateException(
                            "the vhost-user backend did not reply to request " + request + " in time");
                }
                readable.await(ANSWER_MS);
            } else if (more <= 0) {
                throw new NativeException(
                        "reading from the vhost-user backend", more == 0 ? Errno.ECONNRESET : (int) -more);
            } else {
                got += (int) more;
            }
        }
        int flags = message.getInt(Integer.BYTES);
        boolean right = message.getInt(0) == request
                && (flags & (VERSION_MASK | IS_REPLY)) == (VERSION | IS_REPLY)
                && message.getInt(2 * Integer.BYTES) == Long.BYTES;
        if (!right) {
            throw new IllegalStateException("the vhost-user backend sent an invalid reply to request " + request);
        }
    }

    @Override
    public void close() {
        if (!closed) {
            closed = true;
            readable.close();
            Libc.C.close(fd);
        }
    }
}

package dev.stardust.hypervisor.virtio.vsock;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.UnixSocket;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.DescriptorChain;

/**
 * A reusable slot for one vsock connection between a guest port and a host program's socket. It implements credit-based
 * flow control (virtio 1.2, section 5.10.6.3): each side sends only as much as the other can buffer, and reports how
 * much it has consumed.
 */
final class VsockConnection {
    /** The bytes that the guest may send ahead of the host program. A connection buffers no more than this. */
    static final int WINDOW_BYTES = 64 << 10;

    /** The maximum payload per packet, so that connections are served fairly. */
    private static final int MAX_PAYLOAD_BYTES = 64 << 10;

    /** The number of consumed bytes after which the guest gets a credit update at the latest. */
    private static final int UPDATE_BYTES = WINDOW_BYTES / 2;

    private static final int CLOSED = -1;

    enum State {
        FREE,
        /** A host program has connected but has not sent its CONNECT line. */
        GREETING,
        /** The guest was asked for a connection and has not answered. */
        REQUESTED,
        OPEN,
        /** The guest has closed the connection, and its remaining data is being forwarded to the host program. */
        DRAINING,
        /** The host socket is closed, and one final packet must still be sent to the guest. */
        LEAVING
    }

    private final int place;
    private final ByteRing toHost;
    private State state = State.FREE;
    private int fd = CLOSED;
    private int hostPort;
    private int guestPort;
    private boolean queued;

    /** The control packets pending for the guest, one bit per operation. */
    private int pending;

    private boolean readable;
    private boolean hungUp;
    private boolean creditAsked;

    /** The SHUTDOWN flags of the guest and of the host program. */
    private int guestEnded;

    private int hostEnded;

    private int guestWindow;
    private int guestTaken;
    private int sent;
    private int taken;
    private int takenTold;

    /**
     * Creates a free slot.
     *
     * @param bufferAddress native memory of {@link #WINDOW_BYTES}
     */
    VsockConnection(int place, long bufferAddress) {
        this.place = place;
        toHost = new ByteRing(bufferAddress, WINDOW_BYTES);
    }

    /** Starts a connection from a host program. */
    void greet(int socket) {
        begin(State.GREETING, socket);
    }

    /** Asks the guest to accept a connection on the port that the host program requested. */
    void request(int newHostPort, int newGuestPort) {
        state = State.REQUESTED;
        hostPort = newHostPort;
        guestPort = newGuestPort;
        // More data may have arrived with the CONNECT line.
        readable = true;
        send(PacketHeader.REQUEST);
    }

    /** Accepts a connection that the guest requested. */
    void accept(int socket, int newHostPort, int newGuestPort) {
        begin(State.OPEN, socket);
        hostPort = newHostPort;
        guestPort = newGuestPort;
        send(PacketHeader.RESPONSE);
    }

    private void begin(State first, int socket) {
        state = first;
        fd = socket;
        pending = 0;
        readable = false;
        hungUp = false;
        creditAsked = false;
        guestEnded = 0;
        hostEnded = 0;
        guestWindow = 0;
        guestTaken = 0;
        sent = 0;
        taken = 0;
        takenTold = 0;
        toHost.clear();
    }

    /** The guest has accepted. */
    void opened() {
        state = State.OPEN;
    }

    /** Records that the guest has closed the connection. Buffered data is still forwarded. */
    void drain() {
        state = State.DRAINING;
        pending = 0;
    }

    /** Closes the socket and queues a final packet for the guest. */
    void leave(int lastOp) {
        closeSocket();
        state = State.LEAVING;
        pending = 1 << lastOp;
        hostEnded = PacketHeader.NEITHER;
    }

    void free() {
        closeSocket();
        state = State.FREE;
        pending = 0;
    }

    private void closeSocket() {
        if (fd != CLOSED) {
            Libc.C.close(fd);
            fd = CLOSED;
        }
    }

    /** Records an epoll event for the socket. */
    void noteReadable(boolean otherSideIsGone) {
        readable = true;
        hungUp |= otherSideIsGone;
    }

    /** Updates the guest's credit from a packet header. */
    void guestCredit(int window, int takenSoFar) {
        guestWindow = window;
        guestTaken = takenSoFar;
        creditAsked &= credit() == 0;
    }

    /** Returns the free space in the guest's buffer, or 0 if the guest claims to have consumed more than was sent. */
    private int credit() {
        long onTheWay = Integer.toUnsignedLong(sent - guestTaken);
        long room = Integer.toUnsignedLong(guestWindow) - onTheWay;
        return (int) Math.max(0, Math.min(room, MAX_PAYLOAD_BYTES));
    }

    /** Queues a control packet for the guest. */
    void send(int op) {
        pending |= 1 << op;
    }

    /**
     * Performs the state changes that need no guest buffer. Returns whether there is a packet or data for the guest.
     */
    boolean prepare() {
        if (state == State.OPEN) {
            if (guestEnded(PacketHeader.NO_RECEIVE)) {
                if (hungUp) {
                    leave(PacketHeader.SHUTDOWN);
                }
            } else if (readable && credit() > 0) {
                return true;
            } else if (readable && !creditAsked) {
                creditAsked = true;
                send(PacketHeader.CREDIT_REQUEST);
            }
        }
        return pending != 0 && state != State.DRAINING;
    }

    /**
     * Writes the next packet's header and payload into a guest receive buffer.
     *
     * @return the packet's size, or 0 if the socket had no data after all
     */
    int write(DescriptorChain chain, PacketHeader header, long guestCid) {
        int payload = 0;
        if (pending == 0) {
            payload = readSocket(chain);
            if (payload == 0 && pending == 0) {
                return 0;
            }
        }
        int op = payload > 0 ? PacketHeader.RW : Integer.numberOfTrailingZeros(pending);
        pending &= ~(1 << op | 1 << PacketHeader.CREDIT_UPDATE);
        sent += payload;
        takenTold = taken;
        header.addresses(VsockDevice.HOST_CID, hostPort, guestCid, guestPort);
        header.content(PacketHeader.STREAM, op, op == PacketHeader.SHUTDOWN ? hostEnded : 0, payload);
        header.credit(WINDOW_BYTES, taken);
        header.write(chain);
        return PacketHeader.SIZE + payload;
    }

    /**
     * Reads the payload into the space after the header. Returns 0 if there is no data, or if a control packet is now
     * pending instead.
     */
    private int readSocket(DescriptorChain chain) {
        long result = readInto(chain, credit());
        if (result > 0) {
            return (int) result;
        }
        readable = false;
        if (result == 0) {
            hostWritesNoMore();
        } else if (!UnixSocket.isNotNow(result)) {
            leave(PacketHeader.RST);
        }
        return 0;
    }

    private void hostWritesNoMore() {
        if (hungUp) {
            leave(PacketHeader.SHUTDOWN);
        } else if ((hostEnded & PacketHeader.NO_SEND) == 0) {
            hostEnded |= PacketHeader.NO_SEND;
            send(PacketHeader.SHUTDOWN);
        }
    }

    private long readInto(DescriptorChain chain, int limit) {
        GuestMemory memory = chain.memory();
        long skip = PacketHeader.SIZE;
        long done = 0;
        for (int i = chain.readableCount(); i < chain.count() && done < limit; i++) {
            long skipped = Math.min(skip, chain.length(i));
            long length = Math.min(chain.length(i) - skipped, limit - done);
            skip -= skipped;
            if (length > 0) {
                long at = chain.address(i) + skipped;
                long read = UnixSocket.receive(fd, memory.checkedAddress(at, length), length);
                if (read > 0) {
                    memory.markDirty(at, read);
                    done += read;
                }
                if (read != length) {
                    return done > 0 ? done : read;
                }
            }
        }
        return done;
    }

    /** Whether the guest may send that many bytes. */
    boolean hasRoomFor(long bytes) {
        return bytes <= WINDOW_BYTES - toHost.size();
    }

    /** Consumes the payload of a guest packet. The caller must have checked that it fits. */
    void take(DescriptorChain chain, int length) {
        long skip = PacketHeader.SIZE;
        int left = length;
        for (int i = 0; left > 0; i++) {
            long skipped = Math.min(skip, chain.length(i));
            int part = (int) Math.min(chain.length(i) - skipped, left);
            skip -= skipped;
            left -= part;
            if (part > 0) {
                forwardToHost(chain.memory().readableAddress(chain.address(i) + skipped, part), part);
            }
        }
    }

    /** Sends data to the host program, and buffers what the socket does not accept. */
    private void forwardToHost(long address, int length) {
        int done = 0;
        if (toHost.size() == 0 && !hostEnded(PacketHeader.NO_RECEIVE)) {
            done = taken(UnixSocket.send(fd, address, length));
        }
        if (hostEnded(PacketHeader.NO_RECEIVE)) {
            count(length - done);
        } else {
            toHost.append(address + done, length - done);
        }
    }

    /** Sends buffered data to the host program. */
    void flush() {
        if (toHost.size() > 0) {
            taken(toHost.sendTo(fd));
        }
        if (toHost.size() == 0 && guestEnded(PacketHeader.NO_SEND)) {
            UnixSocket.endWriting(fd);
        }
    }

    private int taken(long result) {
        if (result >= 0) {
            count((int) result);
            return (int) result;
        }
        if (!UnixSocket.isNotNow(result)) {
            // The host program has stopped reading. Drop the buffered data and ask the guest to stop sending.
            hostEnded |= PacketHeader.NO_RECEIVE;
            send(PacketHeader.SHUTDOWN);
            count(toHost.size());
            toHost.clear();
        }
        return 0;
    }

    private void count(int bytes) {
        taken += bytes;
        if (taken - takenTold >= UPDATE_BYTES) {
            send(PacketHeader.CREDIT_UPDATE);
        }
    }

    /** Applies the guest's SHUTDOWN flags. Data that it sent earlier is still forwarded. */
    void guestEnds(int flags) {
        guestEnded |= flags & PacketHeader.NEITHER;
        if (guestEnded(PacketHeader.NO_RECEIVE)) {
            UnixSocket.endReading(fd);
        }
        flush();
    }

    boolean guestEnded(int flags) {
        return (guestEnded & flags) == flags;
    }

    private boolean hostEnded(int flags) {
        return (hostEnded & flags) == flags;
    }

    /** Returns whether all data from the guest has been forwarded or dropped. */
    boolean isDrained() {
        return toHost.size() == 0;
    }

    State state() {
        return state;
    }

    int place() {
        return place;
    }

    int fd() {
        return fd;
    }

    int hostPort() {
        return hostPort;
    }

    int guestPort() {
        return guestPort;
    }

    /** Returns whether the table has scheduled this connection to send to the guest. */
    boolean queued() {
        return queued;
    }

    void queued(boolean waits) {
        queued = waits;
    }
}

package dev.stardust.hypervisor.virtio.vsock;

/**
 * A bounded queue of vsock RST replies to packets that belong to no connection. While it is full, the device accepts no
 * packets from the guest. Virtio 1.2, section 5.10.6.1, requires such a buffer so that two full virtqueues cannot
 * deadlock.
 */
final class ResetQueue {
    private static final int CAPACITY = 256;

    private final long[] ports = new long[CAPACITY];
    private final short[] types = new short[CAPACITY];
    private int head;
    private int size;

    boolean isEmpty() {
        return size == 0;
    }

    boolean isFull() {
        return size == CAPACITY;
    }

    void clear() {
        size = 0;
    }

    /** Queues a reset in reply to a guest packet. The queue must not be full. */
    void add(int hostPort, int guestPort, int type) {
        int tail = (head + size) % CAPACITY;
        ports[tail] = ConnectionTable.key(hostPort, guestPort);
        types[tail] = (short) type;
        size++;
    }

    /** Dequeues the oldest reset into the header. */
    void take(PacketHeader header, long guestCid) {
        long key = ports[head];
        header.addresses(VsockDevice.HOST_CID, ConnectionTable.hostPort(key), guestCid, ConnectionTable.guestPort(key));
        header.content(types[head], PacketHeader.RST, 0, 0);
        header.credit(0, 0);
        head = (head + 1) % CAPACITY;
        size--;
    }
}

package dev.stardust.hypervisor.virtio.vsock;

import dev.stardust.hypervisor.libc.UnixSocket;
import org.agrona.UnsafeApi;

/** A ring buffer for vsock data that a host program has not read yet. The caller owns its native memory. */
final class ByteRing {
    private final long address;
    private final int capacity;
    private int head;
    private int size;

    ByteRing(long address, int capacityBytes) {
        this.address = address;
        this.capacity = capacityBytes;
    }

    int size() {
        return size;
    }

    void clear() {
        head = 0;
        size = 0;
    }

    /** Appends bytes. The caller must have checked that they fit. */
    void append(long from, int length) {
        int tail = (head + size) % capacity;
        int first = Math.min(length, capacity - tail);
        UnsafeApi.copyMemory(from, address + tail, first);
        UnsafeApi.copyMemory(from + first, address, length - first);
        size += length;
    }

    /** Sends bytes until the socket is full. Returns the count, or a negative errno if nothing was sent. */
    long sendTo(int fd) {
        long sent = 0;
        while (size > 0) {
            int part = Math.min(size, capacity - head);
            long taken = UnixSocket.send(fd, address + head, part);
            if (taken < 0) {
                return sent > 0 ? sent : taken;
            }
            head = (int) (head + taken) % capacity;
            size -= (int) taken;
            sent += taken;
        }
        return sent;
    }
}

package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.memory.GuestMemory;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;

/**
 * The buffers of one virtio request: first the device-readable ones, then the device-writable ones. It is a validated
 * copy of the descriptors, so later changes by the guest driver have no effect. All ranges lie in guest RAM, except
 * that a readable one may lie in a read-only window.
 */
public final class DescriptorChain {
    private final GuestMemory memory;
    private final long[] addresses;
    private final long[] lengths;
    private int head;
    private int count;
    private int readableCount;
    private long readableBytes;
    private long writableBytes;

    DescriptorChain(GuestMemory memory, int capacity) {
        this.memory = memory;
        addresses = new long[capacity];
        lengths = new long[capacity];
    }

    void clear(int newHead) {
        head = newHead;
        count = 0;
        readableCount = 0;
        readableBytes = 0;
        writableBytes = 0;
    }

    /** Returns a copy, for which it reuses {@code target} unless that is null or too small. */
    DescriptorChain copyInto(DescriptorChain target) {
        DescriptorChain copy =
                target == null || target.addresses.length < count ? new DescriptorChain(memory, count) : target;
        System.arraycopy(addresses, 0, copy.addresses, 0, count);
        System.arraycopy(lengths, 0, copy.lengths, 0, count);
        copy.head = head;
        copy.count = count;
        copy.readableCount = readableCount;
        copy.readableBytes = readableBytes;
        copy.writableBytes = writableBytes;
        return copy;
    }

    /** Appends a buffer. The caller has checked the capacity. */
    void add(long address, long length, boolean writable) {
        if (!(writable ? memory.contains(address, length) : memory.isReadable(address, length))) {
            throw new VirtioFaultException("a descriptor points to guest address 0x" + Long.toHexString(address)
                    + ", length " + length + ", which is not in RAM");
        }
        if (writable) {
            writableBytes += length;
        } else if (count > readableCount) {
            throw new VirtioFaultException("a readable descriptor follows a writable one");
        } else {
            readableCount++;
            readableBytes += length;
        }
        addresses[count] = address;
        lengths[count] = length;
        count++;
    }

    /** Returns the index of the first descriptor, which identifies the request to the driver. */
    int head() {
        return head;
    }

    /** Returns the guest memory that contains the buffers. */
    public GuestMemory memory() {
        return memory;
    }

    /** Number of buffers; the first {@link #readableCount} are for reading. */
    public int count() {
        return count;
    }

    /** Number of buffers that the device reads. */
    public int readableCount() {
        return readableCount;
    }

    /** Guest-physical address of a buffer. */
    public long address(int buffer) {
        return addresses[buffer];
    }

    /** Bytes of a buffer. */
    public long length(int buffer) {
        return lengths[buffer];
    }

    /** Bytes of all buffers that the device reads. */
    public long readableBytes() {
        return readableBytes;
    }

    /** Bytes of all buffers that the device writes. */
    public long writableBytes() {
        return writableBytes;
    }

    /**
     * Copies the first bytes of the readable part, across buffer boundaries.
     *
     * @throws VirtioFaultException if the readable part is shorter
     */
    public void readFirst(MutableDirectBuffer into, int length) {
        if (readableBytes < length) {
            throw new VirtioFaultException(
                    "a request has " + readableBytes + " readable bytes, but its header alone needs " + length);
        }
        int done = 0;
        for (int i = 0; done < length; i++) {
            int part = (int) Math.min(lengths[i], length - done);
            memory.read(addresses[i], into, done, part);
            done += part;
        }
    }

    /** Copies at most {@code length} bytes of the readable part, starting at offset {@code skip}. Returns the count. */
    public int read(long skip, MutableDirectBuffer into, int length) {
        long left = skip;
        int done = 0;
        for (int i = 0; i < readableCount && done < length; i++) {
            long skipped = Math.min(left, lengths[i]);
            int part = (int) Math.min(lengths[i] - skipped, length - done);
            memory.read(addresses[i] + skipped, into, done, part);
            left -= skipped;
            done += part;
        }
        return done;
    }

    /**
     * Writes the last byte of the writable part.
     *
     * @throws VirtioFaultException if there is none
     */
    public void writeLast(int value) {
        for (int i = count - 1; i >= readableCount; i--) {
            if (lengths[i] > 0) {
                memory.putU8(addresses[i] + lengths[i] - 1, value);
                return;
            }
        }
        throw new VirtioFaultException("a request has no writable byte for its status");
    }

    /** Copies into the first bytes of the writable part, as many as fit; returns how many. */
    public int writeFirst(DirectBuffer from, int length) {
        return write(0, from, 0, length);
    }

    /** Copies as many bytes as fit into the writable part, starting at offset {@code skip}. Returns the count. */
    public int write(long skip, DirectBuffer from, int length) {
        return write(skip, from, 0, length);
    }

    /** Like {@link #write(long, DirectBuffer, int)}, but starts at {@code offset} in the source buffer. */
    public int write(long skip, DirectBuffer from, int offset, int length) {
        long left = skip;
        int done = 0;
        for (int i = readableCount; i < count && done < length; i++) {
            long skipped = Math.min(left, lengths[i]);
            int part = (int) Math.min(lengths[i] - skipped, length - done);
            memory.write(addresses[i] + skipped, from, offset + done, part);
            left -= skipped;
            done += part;
        }
        return done;
    }
}

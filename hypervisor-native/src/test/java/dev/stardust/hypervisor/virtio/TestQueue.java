package dev.stardust.hypervisor.virtio;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.memory.GuestMemory;
import java.util.ArrayList;
import java.util.List;

/**
 * Simulates the driver side of one queue of a multi-queue device. It has its own rings and submits single-buffer
 * requests, using the descriptors in rotation.
 */
public final class TestQueue {
    /** Bytes of guest memory that the rings of a queue take at most. */
    public static final long AREA_BYTES = 0x4000;

    private static final int DESCRIPTOR_SIZE = 16;
    private static final long AVAILABLE = 0x2000;
    private static final long USED = 0x3000;

    private final TestGuest guest;
    private final GuestMemory memory;
    private final int index;
    private final int size;
    private final long at;
    private int offered;
    private int taken;

    private TestQueue(TestGuest guest, GuestMemory memory, int index, int size, long at) {
        this.guest = guest;
        this.memory = memory;
        this.index = index;
        this.size = size;
        this.at = at;
    }

    /** Brings a device up with {@link TestGuest#plainFeatures} and that many queues, whose rings begin at an address. */
    public static List<TestQueue> start(TestGuest guest, GuestMemory memory, int count, int size, long at) {
        assertEquals(11, guest.negotiate(guest.plainFeatures()));
        List<TestQueue> queues = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            TestQueue queue = new TestQueue(guest, memory, i, size, at + i * AREA_BYTES);
            queue.setUp();
            queues.add(queue);
        }
        guest.writeRegister(MmioRegisters.STATUS, 15);
        assertEquals(15, guest.readRegister(MmioRegisters.STATUS));
        guest.transport().resume();
        return queues;
    }

    /** Returns a copy of this queue for another machine's driver, after a restore. */
    public TestQueue of(TestGuest other, GuestMemory itsMemory) {
        TestQueue queue = new TestQueue(other, itsMemory, index, size, at);
        queue.offered = offered;
        queue.taken = taken;
        return queue;
    }

    private void setUp() {
        memory.putU64(at + AVAILABLE, 0);
        memory.putU64(at + USED, 0);
        guest.writeRegister(MmioRegisters.QUEUE_SEL, index);
        guest.writeRegister(MmioRegisters.QUEUE_NUM, size);
        write(MmioRegisters.QUEUE_DESC_LOW, at);
        write(MmioRegisters.QUEUE_DRIVER_LOW, at + AVAILABLE);
        write(MmioRegisters.QUEUE_DEVICE_LOW, at + USED);
        guest.writeRegister(MmioRegisters.QUEUE_READY, 1);
        assertEquals(1, guest.readRegister(MmioRegisters.QUEUE_READY));
    }

    private void write(int lowRegister, long address) {
        guest.writeRegister(lowRegister, (int) address);
        guest.writeRegister(lowRegister + 4, (int) (address >>> 32));
    }

    public void descriptor(int head, long address, long length, int flags, int next) {
        guest.descriptorAt(at + (long) head * DESCRIPTOR_SIZE, address, length, flags, next);
    }

    /** Makes a single-buffer request available without notifying the device, and returns its head. */
    public int offer(long address, long length, boolean writable) {
        int head = offered % size;
        descriptor(head, address, length, writable ? TestGuest.WRITE : 0, 0);
        offerHead(head);
        return head;
    }

    /** Makes a chain built with {@link #descriptor} available without notifying the device. */
    public void offerHead(int head) {
        assertTrue(offered - taken < size, "the queue is full");
        memory.putU16(at + AVAILABLE + 4 + 2L * (offered % size), head);
        offered++;
        memory.putU16Release(at + AVAILABLE + 2, offered);
    }

    /** Notifies the device. */
    public void kick() {
        guest.writeRegister(MmioRegisters.QUEUE_NOTIFY, index);
    }

    /** Serves the queue on this thread. */
    public void serve() {
        guest.transport().serve(index);
    }

    /** Returns the number of completed requests that have not been consumed. */
    public int used() {
        return (memory.getU16Acquire(at + USED + 2) - taken) & 0xffff;
    }

    /** Returns the number of submitted requests that have not been consumed, whether completed or not. */
    public int outstanding() {
        return offered - taken;
    }

    /** Returns the head of the next completed request. */
    public int usedHead() {
        return (int) memory.getU32(at + USED + 4 + 8L * (taken % size));
    }

    /** Returns the bytes written to the next completed request. */
    public int usedLength() {
        return (int) memory.getU32(at + USED + 8 + 8L * (taken % size));
    }

    /** Consumes the next completed request. */
    public void take() {
        assertTrue(used() > 0, "nothing was answered");
        taken++;
    }
}

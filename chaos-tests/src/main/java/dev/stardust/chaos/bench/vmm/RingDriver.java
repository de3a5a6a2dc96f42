package dev.stardust.chaos.bench.vmm;

import dev.stardust.hypervisor.libc.Epoll;
import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.MmioTransport;
import dev.stardust.hypervisor.virtio.QueueWorker;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.blk.BlockDevice;
import java.util.function.BooleanSupplier;

/** Drives the queue of a disk or the transmit queue of a network card as a guest would, without a vCPU. */
final class RingDriver implements AutoCloseable {
    private static final int FRAME_BYTES = 100;

    // Registers of virtio-mmio (virtio 1.2, section 4.2.2).
    private static final int DRIVER_FEATURES = 0x20;
    private static final int DRIVER_FEATURES_SEL = 0x24;
    private static final int QUEUE_SEL = 0x30;
    private static final int QUEUE_NUM = 0x38;
    private static final int QUEUE_READY = 0x44;
    private static final int STATUS = 0x70;
    private static final int QUEUE_DESC = 0x80;
    private static final int QUEUE_DRIVER = 0x90;
    private static final int QUEUE_DEVICE = 0xa0;
    private static final int FEATURES_OK = 11;
    private static final int DRIVER_OK = 15;

    private static final int NEXT = 1;
    private static final int WRITE = 2;
    private static final int SIZE = 64;
    private static final int TIMEOUT_MS = 30_000;
    private static final long DESCRIPTORS = 0x1000;
    private static final long AVAILABLE = 0x2000;
    private static final long USED = 0x3000;
    private static final long ZEROS = 0x4000;
    private static final long DATA = 0x1_0000;

    private final GuestMemory memory = GuestMemory.create(1 << 20);
    private final EventFd interrupt = new EventFd();
    private final Epoll epoll = new Epoll(1);
    private final QueueWorker worker;
    private final MmioTransport transport;
    private final int queue;
    private int offered;

    /** A disk gets reads of its first 4 KiB, and a network card gets small frames. */
    RingDriver(VirtioDevice device, QueueWorker worker) {
        this.worker = worker;
        boolean disk = device instanceof BlockDevice;
        queue = disk ? 0 : 1;
        transport = new MmioTransport(device, memory, interrupt, fault -> {});
        epoll.add(interrupt.fd(), 0);
        for (int head = 0; head < SIZE; head += 2) {
            describe(head, ZEROS, disk ? 16 : FRAME_BYTES, disk ? NEXT : 0);
            describe(head + 1, DATA + head * 4096L, 4096 + 1, WRITE);
        }
        set(DRIVER_FEATURES_SEL, 1);
        set(DRIVER_FEATURES, 1);
        set(STATUS, FEATURES_OK);
        set(QUEUE_SEL, queue);
        set(QUEUE_NUM, SIZE);
        set(QUEUE_DESC, DESCRIPTORS);
        set(QUEUE_DRIVER, AVAILABLE);
        set(QUEUE_DEVICE, USED);
        set(QUEUE_READY, 1);
        set(STATUS, DRIVER_OK);
        worker.attach(transport);
        transport.resume();
    }

    private void set(int register, long value) {
        transport.write(register, Integer.BYTES, value);
    }

    private void describe(int index, long address, int length, int flags) {
        long at = DESCRIPTORS + 16L * index;
        memory.putU64(at, address);
        memory.putU32(at + 8, length);
        memory.putU16(at + 12, flags);
        memory.putU16(at + 14, index + 1);
    }

    /** Keeps {@code depth} requests in flight until {@code done}, and returns the requests per second. */
    double rate(int depth, BooleanSupplier done) {
        long startNs = System.nanoTime();
        int before = offered;
        do {
            for (int i = inFlight(); i < depth; i++) {
                memory.putU16(AVAILABLE + 4 + 2L * (offered % SIZE), 2 * offered % SIZE);
                offered++;
            }
            memory.putU16Release(AVAILABLE + 2, offered);
            set(MmioTransport.NOTIFY_OFFSET, queue);
            awaitFewerThan(depth);
        } while (!done.getAsBoolean());
        awaitFewerThan(1);
        return (offered - before) * 1e9 / (System.nanoTime() - startNs);
    }

    private int inFlight() {
        return (offered - memory.getU16Acquire(USED + 2)) & 0xffff;
    }

    private void awaitFewerThan(int count) {
        while (inFlight() >= count) {
            if (epoll.await(TIMEOUT_MS) == 0) {
                throw new IllegalStateException("the device completes no requests. " + transport.lastFault());
            }
            interrupt.drain();
        }
    }

    @Override
    public void close() {
        worker.detach(transport);
        transport.close();
        epoll.close();
        interrupt.close();
        memory.close();
    }
}

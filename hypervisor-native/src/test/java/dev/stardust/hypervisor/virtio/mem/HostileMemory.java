package dev.stardust.hypervisor.virtio.mem;

import static dev.stardust.hypervisor.memory.PluggedBlocks.BLOCK_BYTES;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.MemoryLayout;
import dev.stardust.hypervisor.virtio.HostileSubject;
import dev.stardust.hypervisor.virtio.TestChain;
import dev.stardust.hypervisor.virtio.TestGuest;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.BitSet;
import java.util.List;
import java.util.Random;

/** A virtio-mem device for fuzzing. Its region lies between two others, in memory apart from the driver's rings. */
public final class HostileMemory implements HostileSubject, MemoryMapper {
    static final int BLOCKS = 16;
    static final long BYTES = BLOCKS * BLOCK_BYTES;
    static final long START = (5L << 30) + BYTES;

    private static final long DATA = 0x8000;

    final GuestMemory memory = GuestMemory.create(MemoryLayout.of(1 << 20).withHotplug(START - BYTES, 3 * BYTES));
    boolean outOfSlots;

    private final MemoryDevice device = new MemoryDevice(memory, this, 1, START, BYTES);
    private final BitSet mapped = new BitSet();
    private int allowedBlocks;

    /** Encodes a request. */
    public static byte[] request(int type, long address, int blocks) {
        return ByteBuffer.allocate(24)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(type)
                .putLong(address)
                .putLong(blocks)
                .array();
    }

    /** Submits a request, and returns the response's type and state. */
    static List<Integer> submit(TestGuest guest, GuestMemory ram, int type, long address, int blocks) {
        ram.putU16(DATA + 24, -1);
        new TestChain(ram, TestGuest.DESCRIPTORS, DATA, DATA + 64)
                .readable(request(type, address, blocks))
                .writable(10);
        guest.submit(0);
        return List.of(ram.getU16(DATA + 24), ram.getU16(DATA + 32));
    }

    void allow(int blocks) {
        allowedBlocks = blocks;
        device.request(blocks * BLOCK_BYTES);
    }

    @Override
    public boolean map(long address, long bytes) {
        if (!outOfSlots) {
            HostileSubject.expect(
                    mapped.get(block(address), block(address + bytes)).isEmpty(), "a block was mapped twice");
            mapped.set(block(address), block(address + bytes));
            HostileSubject.expect(mapped.cardinality() <= allowedBlocks, "more was mapped than requested");
        }
        return !outOfSlots;
    }

    @Override
    public boolean unmap(long address, long bytes) {
        if (!outOfSlots) {
            mapped.clear(block(address), block(address + bytes));
        }
        return !outOfSlots;
    }

    private static int block(long address) {
        HostileSubject.expect(
                address >= START && address <= START + BYTES && address % BLOCK_BYTES == 0,
                "invalid address " + address);
        return (int) ((address - START) / BLOCK_BYTES);
    }

    @Override
    public MemoryDevice device() {
        return device;
    }

    @Override
    public void putRequest(int queue, TestChain chain, Random random) {
        int type = random.nextInt(random.nextInt(4) == 0 ? 5 : 2);
        long address = START + (random.nextInt(BLOCKS + 4) - 2) * BLOCK_BYTES;
        chain.readable(request(type, address, random.nextInt(4))).writable(10);
    }

    @Override
    public void disturb(Random random) {
        allow(random.nextInt(BLOCKS + 1));
        outOfSlots = random.nextInt(8) == 0;
    }

    @Override
    public void expectService(TestGuest guest, GuestMemory ram) {
        HostileSubject.expect(device.pluggedBytes() == mapped.cardinality() * BLOCK_BYTES, "wrong plugged size");
        for (int block = 0; block < BLOCKS; block++) {
            int state = mapped.get(block) ? MemoryDevice.PLUGGED : MemoryDevice.UNPLUGGED;
            HostileSubject.expect(
                    submit(guest, ram, MemoryDevice.STATE, START + block * BLOCK_BYTES, 1)
                            .equals(List.of(MemoryDevice.ACK, state)),
                    "wrong state of block " + block);
        }
    }

    @Override
    public void close() {
        memory.close();
    }
}

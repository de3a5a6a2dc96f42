package dev.stardust.hypervisor.virtio.mem;

import static dev.stardust.hypervisor.memory.PluggedBlocks.BLOCK_BYTES;
import static dev.stardust.hypervisor.virtio.mem.HostileMemory.START;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.ACK;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.BUSY;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.ERROR;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.NACK;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.PLUG;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.UNPLUG;
import static dev.stardust.hypervisor.virtio.mem.MemoryDevice.UNPLUG_ALL;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.memory.Arrival;
import dev.stardust.hypervisor.memory.GuestFaultException;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.TestGuest;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class MemoryDeviceTest {
    private final HostileMemory host = new HostileMemory();
    private final GuestMemory memory = host.memory;
    private final MemoryDevice device = host.device();
    private final TestGuest guest = new TestGuest(device, memory).start();

    @AfterEach
    void close() {
        guest.close();
        host.close();
    }

    private int submit(int type, long address, int blocks) {
        return HostileMemory.submit(guest, memory, type, address, blocks).get(0);
    }

    @Test
    void driverPlugsAtMostTheRequestedSize() {
        host.allow(3);
        assertTrue(guest.interrupt().drain());
        assertEquals(ACK, submit(PLUG, START, 2));
        assertEquals(NACK, submit(PLUG, START + 2 * BLOCK_BYTES, 2));
        assertEquals(
                List.of(ACK, MemoryDevice.MIXED), HostileMemory.submit(guest, memory, MemoryDevice.STATE, START, 3));
        assertArrayEquals(
                new long[] {BLOCK_BYTES, 1, START, HostileMemory.BYTES, HostileMemory.BYTES, 4 << 20, 6 << 20, 0},
                LongStream.range(0, 8)
                        .map(field -> device.readConfig(8 * field, 8))
                        .toArray());
        assertThrows(IllegalArgumentException.class, () -> host.allow(HostileMemory.BLOCKS + 1));
    }

    @Test
    void invalidRangesAreRejected() {
        host.allow(8);
        for (long address : new long[] {
            0,
            START - BLOCK_BYTES,
            START + 4096,
            START + 15 * BLOCK_BYTES,
            Long.MIN_VALUE,
            Long.MAX_VALUE & -BLOCK_BYTES
        }) {
            assertEquals(ERROR, submit(PLUG, address, 2));
        }
        assertEquals(ERROR, submit(PLUG, START, 0));
        assertEquals(ACK, submit(PLUG, START, 1));
        assertEquals(ERROR, submit(PLUG, START, 2));
        assertEquals(ERROR, submit(UNPLUG, START, 2));
    }

    @Test
    void devicesReachOnlyPluggedMemoryAndUnpluggingFreesIt() {
        host.allow(1);
        assertEquals(ACK, submit(PLUG, START, 1));
        memory.putU64(START, 42);
        assertThrows(GuestFaultException.class, () -> memory.putU64(START + BLOCK_BYTES - 4, 1));
        assertEquals(ACK, submit(UNPLUG_ALL, 0, 0));
        assertFalse(memory.contains(START, 1));
        assertEquals(ACK, submit(PLUG, START, 1));
        assertEquals(0, memory.getU64(START));
    }

    @Test
    void memoryStaysPluggedDuringLazyLoading() {
        memory.arrivesBy(new Arrival() {
            @Override
            public boolean isWhole() {
                return false;
            }

            @Override
            public void close() {}
        });
        host.allow(1);
        assertEquals(ACK, submit(PLUG, START, 1));
        assertEquals(BUSY, submit(UNPLUG, START, 1));
        assertEquals(BLOCK_BYTES, device.pluggedBytes());
    }

    @Test
    void savedStateDoesNotRaiseTheRequestedSize() {
        host.allow(3);
        byte[] state = device.save();
        assertEquals("0100000000000042010000000000600000000000", HexFormat.of().formatHex(state));
        host.allow(1);
        guest.interrupt().drain();
        device.restore(state);
        guest.serve(0);
        assertTrue(guest.interrupt().drain());
        assertEquals(NACK, submit(PLUG, START, 2));
        assertThrows(IllegalArgumentException.class, () -> device.restore(new byte[state.length]));
        assertThrows(IllegalArgumentException.class, () -> device.restore(new byte[0]));
    }
}

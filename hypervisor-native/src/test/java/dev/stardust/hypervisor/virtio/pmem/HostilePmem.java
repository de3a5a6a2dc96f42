package dev.stardust.hypervisor.virtio.pmem;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.hypervisor.virtio.HostileSubject;
import dev.stardust.hypervisor.virtio.TestChain;
import dev.stardust.hypervisor.virtio.TestGuest;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import java.util.Random;

/** A DAX device for fuzzing. The driver also places requests and responses in the device's own window. */
public final class HostilePmem implements HostileSubject {
    private static final long WINDOW = 1L << 33;
    private static final int BYTES = 4096;
    private static final long DATA = 0x8000;

    private final PmemDevice device = new PmemDevice(new SharedWindow(WINDOW, BYTES));

    public HostilePmem(GuestMemory memory) {
        memory.addWindow(device.window());
    }

    @Override
    public VirtioDevice device() {
        return device;
    }

    @Override
    public void putRequest(int queue, TestChain chain, Random random) {
        long nearTheEnd = WINDOW + BYTES - random.nextInt(8);
        switch (random.nextInt(16)) {
            case 0 -> chain.buffer(nearTheEnd, 4, 0).writable(4);
            case 1 -> chain.readable(new byte[4]).buffer(nearTheEnd, 4, TestGuest.WRITE);
            case 2 -> chain.readable(new byte[random.nextInt(8)]).writable(random.nextInt(8));
            default ->
                chain.readable(new byte[] {(byte) random.nextInt(2), 0, 0, 0}).writable(4);
        }
    }

    @Override
    public void expectService(TestGuest guest, GuestMemory memory) {
        memory.putU32(DATA, 7);
        new TestChain(memory, TestGuest.descriptors(0), DATA, DATA + 4)
                .buffer(WINDOW, 4, 0)
                .writable(4);
        guest.submit(0);
        HostileSubject.expect(guest.usedLength(0) == 4 && memory.getU32(DATA) == 0, "a flush failed");
        HostileSubject.expect(
                device.readConfig(0, 8) == WINDOW && device.readConfig(8, 4) == BYTES, "the configuration has changed");
    }

    @Override
    public void close() {}
}

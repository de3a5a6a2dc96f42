package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.platform.BusDevice;
import java.util.concurrent.locks.StampedLock;

/**
 * The registers of a virtio-mmio device that can be attached and detached while vCPUs access them. An empty slot shows
 * device id 0, which drivers skip (virtio 1.2, section 4.2.2.2).
 */
public final class MmioSlot implements BusDevice {
    /** Keeps a vCPU from using the descriptors of a detached transport, whose numbers may have been reused. */
    private final StampedLock lock = new StampedLock();

    private volatile MmioTransport transport;

    /** Fills the empty slot. */
    public void attach(MmioTransport attached) {
        transport = attached;
    }

    /**
     * Empties the slot unless a driver uses its device. The caller can then close the transport.
     *
     * @return whether the slot was emptied
     */
    public boolean detachIfReleased() {
        if (transport.hasDriver()) {
            return false; // Avoids the lock, which would stall the vCPUs behind a slow request.
        }
        long stamp = lock.writeLock();
        try {
            if (transport.hasDriver()) {
                return false;
            }
            transport = null;
            return true;
        } finally {
            lock.unlockWrite(stamp);
        }
    }

    @Override
    public long read(long offset, int width) {
        long stamp = lock.readLock();
        try {
            if (transport != null) {
                return transport.read(offset, width);
            }
            return switch ((int) offset) {
                case MmioRegisters.MAGIC_VALUE -> MmioRegisters.MAGIC;
                case MmioRegisters.VERSION -> MmioRegisters.MODERN;
                default -> 0;
            };
        } finally {
            lock.unlockRead(stamp);
        }
    }

    @Override
    public void write(long offset, int width, long value) {
        long stamp = lock.readLock();
        try {
            if (transport != null) {
                transport.write(offset, width, value);
            }
        } finally {
            lock.unlockRead(stamp);
        }
    }
}

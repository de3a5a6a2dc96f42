package dev.stardust.hypervisor.virtio.pmem;

import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.hypervisor.metrics.Counter;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.VirtioFaultException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.Map;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A read-only virtio-pmem device (virtio 1.2, section 5.19). Its configuration is the address and the size of a window,
 * which the guest reads directly. The only request is a flush, which has nothing to write.
 */
public final class PmemDevice implements VirtioDevice {
    private static final int DEVICE_ID = 27;
    private static final int QUEUE_SIZE = 16;
    private static final int T_FLUSH = 0;

    private final SharedWindow window;
    private final byte[] config;
    private final UnsafeBuffer field = new UnsafeBuffer(new byte[Integer.BYTES]);
    private final Counter requests = new Counter();

    /** Creates a device that owns the window. */
    public PmemDevice(SharedWindow window) {
        this.window = window;
        config = ByteBuffer.allocate(2 * Long.BYTES)
                .order(ByteOrder.LITTLE_ENDIAN)
                .putLong(window.region().guestAddress())
                .putLong(window.region().sizeBytes())
                .array();
    }

    @Override
    public int deviceId() {
        return DEVICE_ID;
    }

    @Override
    public int queueCount() {
        return 1;
    }

    @Override
    public int queueMaxSize(int queue) {
        return QUEUE_SIZE;
    }

    @Override
    public SharedWindow window() {
        return window;
    }

    @Override
    public long readConfig(long offset, int width) {
        long value = 0;
        for (int i = 0; i < width && offset >= 0 && offset < config.length - i; i++) {
            value |= (config[(int) offset + i] & 0xffL) << (i * Byte.SIZE);
        }
        return value;
    }

    @Override
    public void activate(long features) {
        // The device has no features to negotiate.
    }

    @Override
    public void reset() {
        // The window stays mapped.
    }

    @Override
    public void serve(int queue, DeviceQueue pending) {
        for (DescriptorChain chain = pending.next(); chain != null; chain = pending.next()) {
            chain.readFirst(field, Integer.BYTES);
            if (chain.writableBytes() < Integer.BYTES) {
                throw new VirtioFaultException("a request has no space for its response");
            }
            field.putInt(0, field.getInt(0) == T_FLUSH ? 0 : -1);
            pending.used(chain, chain.writeFirst(field, Integer.BYTES));
            pending.publish();
            requests.increment();
            if (pending.turnIsOver()) {
                return;
            }
        }
    }

    @Override
    public byte[] save() {
        return config.clone();
    }

    @Override
    public void restore(byte[] state) {
        if (!Arrays.equals(state, config)) {
            throw new IllegalArgumentException("the saved state is for a DAX window with another address or size");
        }
    }

    @Override
    public DeviceMetrics metrics() {
        return DeviceMetrics.of(Map.of("requests", requests), Map.of());
    }

    @Override
    public void close() {
        window.close();
    }
}

package dev.stardust.hypervisor.virtio.mem;

import static dev.stardust.hypervisor.memory.PluggedBlocks.BLOCK_BYTES;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.metrics.Counter;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceHost;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.VirtioFaultException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A virtio memory device (virtio 1.2, section 5.15) for the region of one NUMA node. The host requests a size, and the
 * driver chooses which blocks to plug or unplug. It cannot plug more than the requested size.
 *
 * <p>The plugged blocks are not in this device's state. The machine restores them before any device, because queues may
 * lie in them.
 */
public final class MemoryDevice implements VirtioDevice {
    static final int DEVICE_ID = 24;
    static final int QUEUE_SIZE = 128;

    static final int PLUG = 0;
    static final int UNPLUG = 1;
    static final int UNPLUG_ALL = 2;
    static final int STATE = 3;

    static final int ACK = 0;
    static final int NACK = 1;
    static final int BUSY = 2;
    static final int ERROR = 3;

    static final int PLUGGED = 0;
    static final int UNPLUGGED = 1;
    static final int MIXED = 2;

    static final int REQUEST_BYTES = 24;
    static final int REQUEST_ADDRESS = 8;
    static final int REQUEST_BLOCKS = 16;
    static final int RESPONSE_BYTES = 10;
    static final int RESPONSE_STATE = 8;

    private static final long F_ACPI_PXM = 1;
    private static final long F_UNPLUGGED_INACCESSIBLE = 2;
    private static final int CONFIG_BYTES = 56;
    private static final int STATE_VERSION = 1;
    private static final int STATE_BYTES = 20;
    private static final ByteOrder LE = ByteOrder.LITTLE_ENDIAN;

    private final GuestMemory memory;
    private final MemoryMapper mapper;
    private final int node;
    private final long start;
    private final long regionBytes;
    private final UnsafeBuffer request = new UnsafeBuffer(new byte[REQUEST_BYTES]);
    private final UnsafeBuffer response = new UnsafeBuffer(new byte[RESPONSE_BYTES]);
    private final Counter requests = new Counter();
    private final Counter refused = new Counter();
    private final AtomicLong pluggedBytes = new AtomicLong();
    private volatile long requestedBytes;
    private boolean changedSinceSave;
    private DeviceHost host;

    /** Creates a device for a part of {@link GuestMemory#plugged}, in which nothing is plugged yet. */
    public MemoryDevice(GuestMemory memory, MemoryMapper mapper, int node, long start, long regionBytes) {
        this.memory = memory;
        this.mapper = mapper;
        this.node = node;
        this.start = start;
        this.regionBytes = regionBytes;
    }

    /** Asks the driver to plug this much in total. Thread-safe once the device is attached. */
    public synchronized void request(long bytes) {
        if (bytes < 0 || bytes > regionBytes || bytes % BLOCK_BYTES != 0) {
            throw new IllegalArgumentException("the added memory must be a multiple of 2 MiB and at most "
                    + (regionBytes >> 20) + " MiB, not " + (bytes >> 20) + " MiB");
        }
        requestedBytes = bytes;
        host.configChanged();
    }

    public long pluggedBytes() {
        return pluggedBytes.get();
    }

    @Override
    public int deviceId() {
        return DEVICE_ID;
    }

    @Override
    public long features() {
        return F_ACPI_PXM | F_UNPLUGGED_INACCESSIBLE;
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
    public long readConfig(long offset, int width) {
        long value = 0;
        for (int i = 0; i < width && offset >= 0 && offset < CONFIG_BYTES - i; i++) {
            int at = (int) offset + i;
            value |= ((configField(at / Long.BYTES) >>> (at % Long.BYTES * Byte.SIZE)) & 0xff) << (i * Byte.SIZE);
        }
        return value;
    }

    private long configField(int index) {
        return switch (index) {
            case 0 -> BLOCK_BYTES;
            case 1 -> node;
            case 2 -> start;
            case 3, 4 -> regionBytes; // The whole region is usable.
            case 5 -> pluggedBytes();
            default -> requestedBytes;
        };
    }

    @Override
    public void attach(DeviceHost newHost) {
        host = newHost;
    }

    @Override
    public void activate(long features) {
        // Unplugged memory is inaccessible whichever features the driver accepts.
    }

    @Override
    public void reset() {
        // Plugged memory survives a reset: a crash kernel still reads it.
    }

    /** Serves one request per turn, because changing the memory map is slow and other devices share the thread. */
    @Override
    public void serve(int queue, DeviceQueue pending) {
        if (changedSinceSave) {
            changedSinceSave = false;
            host.configChanged();
        }
        DescriptorChain chain = pending.next();
        if (chain == null) {
            return;
        }
        chain.readFirst(request, REQUEST_BYTES);
        if (chain.writableBytes() < RESPONSE_BYTES) {
            throw new VirtioFaultException("a request has " + chain.writableBytes()
                    + " writable bytes, but its response needs " + RESPONSE_BYTES);
        }
        response.putShort(RESPONSE_STATE, (short) 0);
        int result = execute();
        requests.increment();
        if (result != ACK) {
            refused.increment();
        }
        response.putShort(0, (short) result, LE);
        pending.used(chain, chain.writeFirst(response, RESPONSE_BYTES));
        pending.publish();
        host.wake(queue);
    }

    /** Synchronized with {@link #request}, so that no block is plugged under a limit that was already lowered. */
    private synchronized int execute() {
        int type = request.getShort(0, LE);
        if (type == UNPLUG_ALL) {
            return unplug(start, regionBytes);
        }
        long address = request.getLong(REQUEST_ADDRESS, LE);
        long bytes = Short.toUnsignedInt(request.getShort(REQUEST_BLOCKS, LE)) * BLOCK_BYTES;
        if (bytes == 0 || address < start || address % BLOCK_BYTES != 0 || address - start > regionBytes - bytes) {
            return ERROR;
        }
        long plugged = memory.plugged().bytesIn(address, bytes);
        return switch (type) {
            case PLUG -> plugged == 0 ? plug(address, bytes) : ERROR;
            case UNPLUG -> plugged == bytes ? unplug(address, bytes) : ERROR;
            case STATE -> {
                int state = plugged == 0 ? UNPLUGGED : plugged == bytes ? PLUGGED : MIXED;
                response.putShort(RESPONSE_STATE, (short) state, LE);
                yield ACK;
            }
            default -> ERROR;
        };
    }

    private int plug(long address, long bytes) {
        if (pluggedBytes() + bytes > requestedBytes) {
            return NACK;
        }
        if (!mapper.map(address, bytes)) {
            return BUSY;
        }
        memory.plugged().set(address, bytes, true);
        pluggedBytes.addAndGet(bytes);
        return ACK;
    }

    private int unplug(long address, long bytes) {
        if (memory.isLoading() || !mapper.unmap(address, bytes)) {
            return BUSY;
        }
        for (long block = address; block < address + bytes; block += BLOCK_BYTES) {
            if (memory.contains(block, BLOCK_BYTES)) {
                memory.unplug(block, BLOCK_BYTES);
                pluggedBytes.addAndGet(-BLOCK_BYTES);
            }
        }
        return ACK;
    }

    @Override
    public byte[] save() {
        return ByteBuffer.allocate(STATE_BYTES)
                .order(LE)
                .putInt(STATE_VERSION)
                .putLong(start)
                .putLong(changedSinceSave ? -1 : requestedBytes)
                .array();
    }

    /** Keeps the requested size, because the host has reserved that much. The driver is notified if it differs. */
    @Override
    public void restore(byte[] state) {
        ByteBuffer in = ByteBuffer.wrap(state).order(LE);
        if (state.length != STATE_BYTES || in.getInt() != STATE_VERSION || in.getLong() != start) {
            throw new IllegalArgumentException(
                    "the saved state of a virtio-mem device is invalid or belongs to another region");
        }
        changedSinceSave = in.getLong() != requestedBytes;
        pluggedBytes.set(memory.plugged().bytesIn(start, regionBytes));
    }

    @Override
    public DeviceMetrics metrics() {
        return DeviceMetrics.of(Map.of("requests", requests, "refused", refused), Map.of())
                .withGauges(Map.of("requested.bytes", requestedBytes, "plugged.bytes", pluggedBytes()));
    }
}

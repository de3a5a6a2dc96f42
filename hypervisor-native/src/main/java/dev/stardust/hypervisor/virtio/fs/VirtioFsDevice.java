package dev.stardust.hypervisor.virtio.fs;

import dev.stardust.hypervisor.libc.EventFd;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.metrics.Counter;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.hypervisor.virtio.DeviceHost;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.RemoteQueue;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.VirtioFaultException;
import dev.stardust.hypervisor.virtio.Wakeup;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/**
 * A virtio-fs device (virtio 1.2, section 5.11) that shares a host directory with the guest. A separate vhost-user
 * process serves its high-priority queue and its request queue. That process holds the device's state, so a machine
 * with this device cannot be saved.
 */
public final class VirtioFsDevice implements VirtioDevice {
    static final int DEVICE_ID = 26;
    static final int QUEUES = 2;
    static final int TAG_BYTES = 36;

    /** A 1 MiB request needs a descriptor for each of its 256 pages, plus a few more. */
    private static final int QUEUE_SIZE = 1024;

    private final VhostUser program;
    private final ByteBuffer config =
            ByteBuffer.allocate(TAG_BYTES + Integer.BYTES + Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private final List<EventFd> called =
            IntStream.range(0, QUEUES).mapToObj(queue -> new EventFd()).toList();
    private final Counter answers = new Counter();
    private DeviceHost host;
    private final boolean[] started = new boolean[QUEUES];

    /** The reason why the backend has failed, or null. */
    private String lost;

    private VirtioFsDevice(String tag, VhostUser program) {
        this.program = program;
        byte[] name = tag.getBytes(StandardCharsets.UTF_8);
        if (name.length == 0 || name.length > TAG_BYTES) {
            throw new IllegalArgumentException(
                    "a virtio-fs tag must have 1 to " + TAG_BYTES + " bytes, not " + name.length);
        }
        config.put(0, name).putInt(TAG_BYTES, QUEUES - 1);
    }

    /**
     * Connects to a vhost-user backend.
     *
     * @param tag the tag by which the guest mounts the directory
     * @throws NativeException if the connection fails
     */
    public static VirtioFsDevice connect(String tag, String socket) {
        VhostUser program = VhostUser.connect(socket);
        try {
            return new VirtioFsDevice(tag, program);
        } catch (RuntimeException e) {
            program.close();
            throw e;
        }
    }

    @Override
    public int deviceId() {
        return DEVICE_ID;
    }

    @Override
    public int queueCount() {
        return QUEUES;
    }

    @Override
    public int queueMaxSize(int queue) {
        return QUEUE_SIZE;
    }

    @Override
    public long readConfig(long offset, int width) {
        if (offset < 0 || offset > TAG_BYTES + Integer.BYTES) {
            return 0;
        }
        long value = config.getLong((int) offset);
        return width == Long.BYTES ? value : value & ((1L << (width * Byte.SIZE)) - 1);
    }

    @Override
    public boolean servedElsewhere() {
        return true;
    }

    @Override
    public void attach(DeviceHost transport) {
        host = transport;
    }

    @Override
    public List<Wakeup> wakeups() {
        return List.of(
                new Wakeup(called.get(0).fd(), 0), new Wakeup(called.get(1).fd(), 1), new Wakeup(program.fd(), 0));
    }

    @Override
    public void activate(long features) {
        attempt(() -> {
            program.begin(features, host.memory());
            for (int queue = 0; queue < QUEUES; queue++) {
                RemoteQueue area = host.queue(queue);
                if (area != null) {
                    program.start(queue, area, host.memory(), called.get(queue).fd());
                    started[queue] = true;
                }
            }
        });
    }

    @Override
    public void reset() {
        for (int queue = 0; queue < QUEUES; queue++) {
            if (started[queue]) {
                int index = queue;
                started[queue] = false;
                attempt(() -> program.stop(index));
            }
        }
    }

    /**
     * Records a backend error instead of throwing it. The error becomes a device fault when the queue is next served.
     */
    private void attempt(Runnable work) {
        try {
            if (lost == null) {
                work.run();
            }
        } catch (NativeException | IllegalStateException e) {
            lost = e.getMessage();
            called.get(0).signal();
        }
    }

    @Override
    public void serve(int queue, DeviceQueue requests) {
        if (called.get(queue).drain()) {
            answers.increment();
            host.interrupt();
        }
        if (lost == null && program.isOver()) {
            lost = "it has exited";
        }
        if (lost != null) {
            throw new VirtioFaultException(
                    "the process that serves the host directory failed (" + lost + "). Stop and start the VM");
        }
    }

    @Override
    public byte[] save() {
        throw new IllegalStateException("a VM that mounts a host directory cannot be saved");
    }

    @Override
    public void restore(byte[] state) {
        throw new IllegalArgumentException("a saved state cannot be restored into a VM that mounts a host directory");
    }

    @Override
    public DeviceMetrics metrics() {
        return DeviceMetrics.of(Map.of("answers", answers), Map.of());
    }

    @Override
    public void close() {
        program.close();
        called.forEach(EventFd::close);
    }
}

package dev.stardust.hypervisor.virtio.blk;

import dev.stardust.hypervisor.libc.IoThreads;
import dev.stardust.hypervisor.libc.TimerFd;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import dev.stardust.hypervisor.ratelimit.RateLimit;
import dev.stardust.hypervisor.ratelimit.RateLimiter;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceHost;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.VirtioDevice;
import dev.stardust.hypervisor.virtio.Wakeup;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.agrona.concurrent.UnsafeBuffer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A virtio block device (virtio 1.2, section 5.2) backed by a {@link BlockBackend}, which the caller closes. Its queues
 * share one rate limit.
 *
 * <p>Requests run concurrently, but each queue completes them in order. The incomplete requests are therefore always the
 * last ones taken, and a pause can put them back without recording them in the saved state.
 *
 * <p>If the backend cannot serve a request yet, for example because the host's disk is full, the request stays in its
 * queue and is retried. The guest sees a slow disk instead of an I/O error. Later requests in the same queue wait too.
 */
public final class BlockDevice implements VirtioDevice {
    /** The sector size in bytes. Requests use this unit regardless of the block size. */
    public static final int SECTOR_SIZE = 512;

    /** The virtio device id. */
    public static final int DEVICE_ID = 2;

    static final int QUEUE_SIZE = 256;

    static final long F_SIZE_MAX = 1 << 1;
    static final long F_SEG_MAX = 1 << 2;
    static final long F_RO = 1 << 5;
    static final long F_BLK_SIZE = 1 << 6;
    static final long F_FLUSH = 1 << 9;
    static final long F_TOPOLOGY = 1 << 10;
    static final long F_CONFIG_WCE = 1 << 11;
    static final long F_MQ = 1 << 12;
    static final long F_DISCARD = 1 << 13;
    static final long F_WRITE_ZEROES = 1 << 14;

    /** Bounds the memory of a disk with many queues. A queue without a request in flight may always take one. */
    private static final int MAX_IN_FLIGHT = 2 * IoThreads.PER_DISK;

    private static final Logger LOG = LoggerFactory.getLogger(BlockDevice.class);

    private final BlockBackend backend;
    private final BlockSettings settings;
    private final BlockConfig config;
    private final UnsafeBuffer serial = new UnsafeBuffer(new byte[BlockSettings.SERIAL_SIZE]);
    private final BlockSharing sharing;
    private final BlockMetrics metrics = new BlockMetrics();
    private final LongSupplier clockNs;
    private final RateLimiter limiter;
    private final BlockedQueues spaceWaits;

    /** One timer per queue, which fires when the queue's next request should be retried. */
    private final TimerFd[] timers;

    /** The incomplete requests of each queue, oldest first. */
    private final List<ArrayDeque<BlockRequest>> inFlight;

    private final ArrayDeque<BlockRequest> free = new ArrayDeque<>();
    private int inFlightCount;
    private boolean driverCanFlush;
    private DeviceHost host;
    private boolean failing;

    /**
     * Creates a device that does not report blocked requests.
     *
     * @throws IllegalArgumentException if the backend's size is not a multiple of the sector size
     */
    public BlockDevice(BlockBackend backend, BlockSettings settings) {
        this(backend, settings, new SpaceWatch(waits -> {}), null);
    }

    /**
     * Also offers the disk sharing extension, if the backend consists of chunks.
     *
     * @param window receives the chunks that the guest maps; the caller closes it after the device
     */
    public BlockDevice(BlockBackend backend, BlockSettings settings, SpaceWatch space, ChunkWindow window) {
        this(backend, settings, space, window, System::nanoTime);
    }

    BlockDevice(
            BlockBackend backend, BlockSettings settings, SpaceWatch space, ChunkWindow window, LongSupplier clockNs) {
        this.backend = backend;
        this.settings = settings;
        this.clockNs = clockNs;
        config = new BlockConfig(sectorsOf(backend), settings.queues());
        serial.putBytes(0, settings.serial().getBytes(StandardCharsets.US_ASCII));
        sharing = new BlockSharing(backend, window);
        inFlight = Stream.generate(() -> new ArrayDeque<BlockRequest>())
                .limit(settings.queues())
                .toList();
        limiter = new RateLimiter(settings.limit(), clockNs);
        spaceWaits = new BlockedQueues(settings.queues(), space, clockNs);
        timers = Stream.generate(TimerFd::new).limit(settings.queues()).toArray(TimerFd[]::new);
    }

    private static long sectorsOf(BlockBackend backend) {
        long sizeBytes = backend.sizeBytes();
        if (sizeBytes < 0 || sizeBytes % SECTOR_SIZE != 0) {
            throw new IllegalArgumentException(
                    "the disk size of " + sizeBytes + " bytes is not a multiple of the 512-byte sector size");
        }
        return sizeBytes / SECTOR_SIZE;
    }

    @Override
    public int deviceId() {
        return DEVICE_ID;
    }

    @Override
    public long features() {
        long features = F_SIZE_MAX | F_SEG_MAX | F_BLK_SIZE | F_FLUSH | F_TOPOLOGY | F_CONFIG_WCE | F_MQ;
        return features | sharing.features() | (settings.readOnly() ? F_RO : F_DISCARD | F_WRITE_ZEROES);
    }

    @Override
    public int queueCount() {
        return settings.queues();
    }

    @Override
    public int queueMaxSize(int queue) {
        return QUEUE_SIZE;
    }

    @Override
    public long readConfig(long offset, int width) {
        return offset < BlockSharing.CONFIG ? config.read(offset, width) : sharing.readConfig(offset, width);
    }

    @Override
    public void writeConfig(long offset, int width, long value) {
        if (offset == BlockConfig.WRITEBACK && width == 1) {
            config.setWriteBack((value & 1) != 0);
        }
    }

    @Override
    public void attach(DeviceHost newHost) {
        host = newHost;
    }

    @Override
    public List<Wakeup> wakeups() {
        return IntStream.range(0, timers.length)
                .mapToObj(queue -> new Wakeup(timers[queue].fd(), queue))
                .toList();
    }

    @Override
    public void activate(long features) {
        driverCanFlush = (features & F_FLUSH) != 0;
        sharing.activate(features);
    }

    @Override
    public void reset() {
        config.setWriteBack(true);
        sharing.reset();
        for (int queue = 0; queue < timers.length; queue++) {
            spaceWaits.unblock(queue);
        }
    }

    /**
     * Notifies the guest of the backend's new size after it has grown. Thread-safe.
     *
     * @throws IllegalArgumentException if the disk has shrunk, or its size is not a multiple of the sector size
     */
    public synchronized void resized() {
        long sectors = sectorsOf(backend);
        if (sectors < config.sectors()) {
            throw new IllegalArgumentException("disk " + settings.serial() + " cannot shrink from " + config.sectors()
                    + " to " + sectors + " sectors while its guest uses it");
        }
        config.setSectors(sectors);
        host.configChanged();
    }

    /** Replaces the rate limit. Thread-safe. */
    public void limit(RateLimit limit) {
        limiter.set(limit);
        for (int queue = 0; queue < timers.length; queue++) {
            host.wake(queue);
        }
    }

    @Override
    public DeviceMetrics metrics() {
        return metrics.read();
    }

    @Override
    public void serve(int queue, DeviceQueue requests) {
        if (spaceWaits.isBackingOff(queue)) {
            return; // The queue's timer triggers the retry.
        }
        ArrayDeque<BlockRequest> taken = inFlight.get(queue);
        if (spaceWaits.takeRetry(queue)) {
            // The oldest request may itself be waiting for a later one.
            for (BlockRequest request : taken) {
                if (request.blockedBy() != null) {
                    requests.start(request);
                }
            }
        }
        do {
            completeFinished(queue, requests);
            BackendWaitException wait = taken.isEmpty() ? null : taken.peek().blockedBy();
            if (wait != null) {
                timers[queue].set(spaceWaits.scheduleRetry(queue, wait));
                return;
            }
        } while (startNext(queue, requests) && !requests.turnIsOver());
        completeFinished(queue, requests);
    }

    /** Returns false if the queue is empty, or if its next request must wait for a timer or a completion. */
    private boolean startNext(int queue, DeviceQueue requests) {
        ArrayDeque<BlockRequest> taken = inFlight.get(queue);
        if (!taken.isEmpty()
                && (inFlightCount >= MAX_IN_FLIGHT
                        || taken.size() == requests.size()
                        || spaceWaits.waits(queue)
                        || taken.peek().isExclusive())) {
            return false;
        }
        DescriptorChain chain = requests.next();
        if (chain == null) {
            return false;
        }
        if (free.isEmpty()) {
            free.push(new BlockRequest(backend, config, sharing, settings.readOnly(), serial, clockNs));
        }
        BlockRequest request = free.peek();
        request.parse(chain, driverCanFlush);
        if ((request.waitsForEarlier() && !taken.isEmpty()) || throttle(queue, request)) {
            requests.undo(1);
            return false;
        }
        taken.add(free.pop());
        inFlightCount++;
        requests.start(request);
        return true;
    }

    /** Charges the rate limit, or sets the queue's timer and returns true. */
    private boolean throttle(int queue, BlockRequest request) {
        long waitNs = spaceWaits.waits(queue) ? 0 : limiter.take(request.bytes());
        if (waitNs > 0) {
            timers[queue].set(waitNs);
            metrics.throttled();
        }
        return waitNs > 0;
    }

    private void completeFinished(int queue, DeviceQueue requests) {
        ArrayDeque<BlockRequest> taken = inFlight.get(queue);
        while (!taken.isEmpty() && taken.peek().isDone() && taken.peek().blockedBy() == null) {
            BlockRequest request = taken.remove();
            inFlightCount--;
            free.push(request);
            spaceWaits.unblock(queue);
            request.answer();
            requests.used(request.chain(), request.writtenBytes());
            requests.publish();
            record(request);
        }
    }

    private void record(BlockRequest request) {
        if (request.succeeded()) {
            failing = false;
            metrics.succeeded(request.type(), request.bytes(), request.durationNs());
            return;
        }
        metrics.failed();
        if (request.failure() != null && !failing) {
            failing = true;
            LOG.warn(
                    "disk {}: request of type {} at sector {} failed",
                    settings.serial(),
                    request.type(),
                    request.sector(),
                    request.failure());
        }
    }

    /** {@inheritDoc} A finished request behind a blocked one runs again later, which the guest cannot observe. */
    @Override
    public void settle(int queue, DeviceQueue requests) {
        ArrayDeque<BlockRequest> taken = inFlight.get(queue);
        try {
            completeFinished(queue, requests);
        } finally {
            requests.undo(taken.size());
            inFlightCount -= taken.size();
            taken.clear();
        }
    }

    @Override
    public byte[] save() {
        return new BlockState(config.sectors(), config.writeBack(), sharing.save()).toBytes();
    }

    @Override
    public void restore(byte[] bytes) {
        restore(bytes, true);
    }

    /** No driver has read the capacity yet, so it may differ. */
    @Override
    public void restoreUnused(byte[] bytes) {
        restore(bytes, false);
    }

    private void restore(byte[] bytes, boolean hasDriver) {
        BlockState state = BlockState.parse(bytes);
        if (state.sectors() != config.sectors() && hasDriver) {
            throw new IllegalArgumentException("the saved state is for a disk of " + state.sectors()
                    + " sectors, but this disk has " + config.sectors());
        }
        config.setWriteBack(state.writeBack());
        if (state.sharing() != null) {
            sharing.restore(state.sharing());
        }
    }

    @Override
    public void close() {
        for (TimerFd timer : timers) {
            timer.close();
        }
    }
}

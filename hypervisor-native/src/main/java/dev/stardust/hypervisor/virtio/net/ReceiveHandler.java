package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceQueue;
import dev.stardust.hypervisor.virtio.VirtioFaultException;
import java.nio.ByteBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Delivers incoming network frames to the guest driver (virtio 1.2, section 5.1.6.4). A frame is read only if the
 * driver has a free buffer, so frames otherwise wait in the backend. A frame that needs more buffers than are available
 * is held here, and is lost if the machine is saved in the meantime.
 */
final class ReceiveHandler {
    /** One byte more than the largest frame, so a full buffer means that the frame was truncated. */
    private static final int CAPACITY = NetBackend.MAX_BYTES + 1;

    private final NetBackend backend;
    private final FrameLimit limit;
    private final NetMetrics.Direction metrics;
    private final BackendErrorLog trouble;
    private final ByteBuffer frameBytes = ByteBuffer.allocateDirect(CAPACITY);
    private final UnsafeBuffer frame = new UnsafeBuffer(frameBytes);
    private long features;

    /** The size of the frame that awaits delivery, including its header, or 0 if there is none. */
    private int held;

    ReceiveHandler(NetBackend backend, FrameLimit limit, NetMetrics.Direction metrics, BackendErrorLog trouble) {
        this.backend = backend;
        this.limit = limit;
        this.metrics = metrics;
        this.trouble = trouble;
    }

    void activate(long newFeatures) {
        features = newFeatures;
    }

    /** Drops the undelivered frame, which Ethernet permits. */
    void reset() {
        held = 0;
        limit.passed();
    }

    /**
     * Delivers frames until frames or buffers run out, or the rate limit is reached.
     *
     * @param connected whether the link is up; if not, frames are dropped
     */
    void serve(DeviceQueue queue, boolean connected) {
        for (DescriptorChain chain = queue.next(); chain != null; chain = queue.next()) {
            if (held == 0 && !read()) {
                queue.undo(1);
                return;
            }
            if (!connected || held == CAPACITY || !NetHeader.cleanForDriver(frame, features)) {
                queue.undo(1);
                drop();
            } else if (!limit.allows(held - NetBackend.HEADER_BYTES)) {
                metrics.throttled();
                queue.undo(1);
                return;
            } else if (!deliver(queue, chain)) {
                return;
            }
            if (queue.turnIsOver()) {
                return;
            }
        }
    }

    private boolean read() {
        int read = backend.read(Libc.address(frameBytes), CAPACITY);
        if (read < 0) {
            trouble.failed("receiving", -read);
        }
        held = read > NetBackend.HEADER_BYTES ? read : 0;
        return held > 0;
    }

    private void drop() {
        metrics.dropped();
        held = 0;
        limit.passed();
    }

    /** Returns false, without consuming any buffer, if the driver has too few buffers. */
    private boolean deliver(DeviceQueue queue, DescriptorChain first) {
        if (first.writableBytes() >= held) {
            fill(queue, first, 1);
            return true;
        }
        if ((features & NetFeatures.MRG_RXBUF) == 0) {
            // The driver must supply buffers large enough for the negotiated features. Otherwise the frame is dropped.
            queue.undo(1);
            drop();
            return true;
        }
        long room = first.writableBytes();
        int buffers = 1;
        while (room < held && buffers < queue.size()) {
            DescriptorChain next = queue.next();
            if (next == null) {
                break;
            }
            room += next.writableBytes();
            buffers++;
        }
        queue.undo(buffers);
        if (room >= held) {
            fill(queue, queue.next(), buffers);
            return true;
        }
        if (buffers == queue.size()) {
            drop(); // The frame would not fit even in a full queue of buffers.
            return true;
        }
        return false;
    }

    /** Spreads the frame over buffers; the driver sees all of them at once. */
    private void fill(DeviceQueue queue, DescriptorChain first, int buffers) {
        NetHeader.setBuffers(frame, buffers);
        DescriptorChain chain = first;
        int done = 0;
        for (int left = buffers; left > 0 && chain != null; left--) {
            int part = chain.write(0, frame, done, held - done);
            queue.used(chain, part);
            done += part;
            chain = left > 1 ? queue.next() : null;
        }
        if (done < held) {
            throw new VirtioFaultException("the driver changed its receive buffers while the device was filling them");
        }
        queue.publish();
        metrics.passed(held - NetBackend.HEADER_BYTES);
        held = 0;
        limit.passed();
    }
}

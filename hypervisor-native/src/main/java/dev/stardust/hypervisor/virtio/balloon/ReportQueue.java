package dev.stardust.hypervisor.virtio.balloon;

import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.hypervisor.virtio.DescriptorChain;

/**
 * Processes the balloon's free page reporting queue (virtio 1.2, section 5.5.6.7). The writable buffers of a request
 * are the free pages, which are returned to the host.
 */
final class ReportQueue extends PageReleaseQueue {
    /** A longer buffer is released in parts that end at multiples of this size. */
    static final long PART_BYTES = 4 << 20;

    private final BalloonConfig config;
    private final BalloonMetrics metrics;
    private boolean mustKeepPoison;
    private int buffer;
    private long done;

    ReportQueue(BalloonConfig config, BalloonMetrics metrics) {
        this.config = config;
        this.metrics = metrics;
    }

    /** Sets whether the driver expects reported pages to keep its {@code poison_val}. */
    void keepPoison(boolean keep) {
        mustKeepPoison = keep;
    }

    @Override
    void restart() {
        buffer = 0;
        done = 0;
    }

    @Override
    boolean step(DescriptorChain request) {
        buffer = Math.max(buffer, request.readableCount());
        if (buffer >= request.count()) {
            return false;
        }
        long left = request.length(buffer) - done;
        if (left <= 0) {
            buffer++;
            done = 0;
            return true;
        }
        long address = request.address(buffer) + done;
        long bytes = Math.min(left, PART_BYTES - address % PART_BYTES);
        done += bytes;
        metrics.reported(bytes, giveBack(request.memory(), address, bytes));
        return true;
    }

    private long giveBack(GuestMemory memory, long address, long bytes) {
        if (!mustKeepPoison) {
            return memory.release(address, bytes);
        }
        // A discarded page reads as zeros, so discarding would destroy any other poison value.
        return config.poisonVal() == 0 ? memory.discard(address, bytes) : 0;
    }
}

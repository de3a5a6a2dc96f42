package dev.stardust.hypervisor.virtio.balloon;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.VirtioFaultException;
import java.nio.ByteOrder;
import java.util.Arrays;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Processes the balloon's inflate queue (virtio 1.2, section 5.5.6). A request is an unordered array of 32-bit numbers
 * of 4 KiB pages. Each batch is sorted, so that adjacent pages are returned to the host together.
 */
final class InflateQueue extends PageReleaseQueue {
    /** The number of pages that Linux puts into one request. */
    static final int BATCH = 256;

    private final BalloonMetrics metrics;
    private final UnsafeBuffer raw = new UnsafeBuffer(new byte[BATCH * Integer.BYTES]);
    private final int[] pages = new int[BATCH];

    /** The number of pages in the batch, and how many of them have been processed. */
    private int count;

    private int done;

    /** The number of request bytes read so far. */
    private long taken;

    InflateQueue(BalloonMetrics metrics) {
        this.metrics = metrics;
    }

    @Override
    void restart() {
        count = 0;
        done = 0;
        taken = 0;
    }

    @Override
    boolean step(DescriptorChain request) {
        if (done == count && !takeBatch(request)) {
            return false;
        }
        long first = pages[done];
        long end = first + 1;
        done++;
        while (done < count && pages[done] <= end) {
            end = pages[done] + 1L; // A duplicate or the next page.
            done++;
        }
        long bytes = (end - first) << DirtyBitmap.PAGE_SHIFT;
        metrics.inflated(bytes, request.memory().release(first << DirtyBitmap.PAGE_SHIFT, bytes));
        return true;
    }

    private boolean takeBatch(DescriptorChain request) {
        int length = request.read(taken, raw, raw.capacity());
        count = length / Integer.BYTES;
        done = 0;
        taken += length;
        for (int i = 0; i < count; i++) {
            int page = raw.getInt(i * Integer.BYTES, ByteOrder.LITTLE_ENDIAN);
            long address = Integer.toUnsignedLong(page) << DirtyBitmap.PAGE_SHIFT;
            if (!request.memory().contains(address, DirtyBitmap.PAGE_SIZE)) {
                throw new VirtioFaultException(
                        "the balloon driver released page " + Integer.toUnsignedString(page) + ", which is not in RAM");
            }
            pages[i] = page;
        }
        Arrays.sort(pages, 0, count);
        return count > 0;
    }
}

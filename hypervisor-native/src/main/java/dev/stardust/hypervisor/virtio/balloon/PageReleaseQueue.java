package dev.stardust.hypervisor.virtio.balloon;

import dev.stardust.hypervisor.virtio.DescriptorChain;
import dev.stardust.hypervisor.virtio.DeviceQueue;

/**
 * Base class for the balloon queues through which the guest driver releases pages. A request can be of any length, so
 * it is processed range by range, over several batches if necessary. The driver must not use the pages until the
 * request completes, so restarting a request is safe.
 */
abstract class PageReleaseQueue {
    /** Processes the next range of the current request. Returns false if none is left. */
    abstract boolean step(DescriptorChain request);

    /** Resets the progress for a new request. */
    abstract void restart();

    final void serve(DeviceQueue requests) {
        for (DescriptorChain request = requests.next(); request != null; request = requests.next()) {
            boolean more = true;
            boolean over = false;
            while (more && !over) {
                more = step(request);
                over = requests.turnIsOver();
            }
            if (more) {
                requests.undo(1);
                return;
            }
            restart();
            requests.used(request, 0);
            requests.publish();
            if (over) {
                return;
            }
        }
    }
}

package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.virtio.QueueWorker;

/**
 * A small pool of threads that serve the virtio queues of all machines in this process. One thread per machine would
 * waste memory, and a single thread would let one busy device delay every guest. The threads start on first use and run
 * until the process exits.
 */
final class QueueWorkers {
    private static final QueueWorker[] WORKERS = new QueueWorker[4];

    private static int next;

    private QueueWorkers() {}

    /** Returns the next queue worker, round-robin. */
    static synchronized QueueWorker take() {
        int turn = next;
        next = (next + 1) % WORKERS.length;
        if (WORKERS[turn] == null) {
            WORKERS[turn] = new QueueWorker("virtio-" + turn);
        }
        return WORKERS[turn];
    }
}

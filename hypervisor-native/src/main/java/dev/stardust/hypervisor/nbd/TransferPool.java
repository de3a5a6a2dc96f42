package dev.stardust.hypervisor.nbd;

import java.util.ArrayDeque;

/**
 * A pool of NBD data buffers. It reuses the most recently returned buffer first, which keeps the resident memory small.
 */
final class TransferPool {
    private static final int MAX_IDLE = 8;

    private final ArrayDeque<Transfer> free = new ArrayDeque<>();

    synchronized Transfer take() {
        Transfer last = free.pollLast();
        return last != null ? last : new Transfer();
    }

    synchronized void give(Transfer transfer) {
        free.addLast(transfer);
        if (free.size() > MAX_IDLE) {
            free.removeFirst().close();
        }
    }

    /** Frees the idle buffers. */
    synchronized void trim() {
        free.forEach(Transfer::close);
        free.clear();
    }
}

package dev.stardust.hypervisor.nbd;

import java.util.concurrent.TimeUnit;

/**
 * Counts in-flight NBD requests, and can block new ones so that the disks can be quiesced. Entering and leaving do not
 * allocate.
 */
final class RequestGate {
    private boolean held;
    private boolean closed;
    private int underWay;

    /** Waits while the gate is held. Returns false if the gate is closed; the request must then not be served. */
    synchronized boolean enter() {
        boolean interrupted = false;
        while (held && !closed) {
            try {
                wait();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        if (!closed) {
            underWay++;
        }
        return !closed;
    }

    /** Marks a request that passed {@link #enter} as finished. */
    synchronized void exit() {
        underWay--;
        if (underWay == 0 && held) {
            notifyAll();
        }
    }

    /** Blocks new requests. Returns whether all in-flight requests finished within the timeout. */
    synchronized boolean hold(long timeoutMs) {
        held = true;
        boolean interrupted = false;
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        long leftMs = timeoutMs;
        while (underWay > 0 && leftMs > 0) {
            try {
                wait(leftMs);
            } catch (InterruptedException e) {
                interrupted = true;
            }
            leftMs = TimeUnit.NANOSECONDS.toMillis(end - System.nanoTime());
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        return underWay == 0;
    }

    /** Lets requests through again. */
    synchronized void release() {
        held = false;
        notifyAll();
    }

    /** Rejects all blocked and future requests. */
    synchronized void close() {
        closed = true;
        notifyAll();
    }
}

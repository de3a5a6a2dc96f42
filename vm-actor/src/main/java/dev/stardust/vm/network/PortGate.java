package dev.stardust.vm.network;

import java.util.concurrent.TimeUnit;

/**
 * Holds the connections to a VM's relayed ports while the VM sleeps, and counts them while it runs. Thread-safe.
 */
public final class PortGate {
    private static final long HOLD_NS = TimeUnit.MINUTES.toNanos(10);

    /** A request to wake is repeated, because a node that is still starting ignores it. */
    private static final long REPEAT_MS = 500;

    private final Runnable wake;
    private boolean closed;
    private boolean packets;
    private int rejections;
    private int waiting;
    private int connections;
    private long arrivals;

    /** @param wake requests that the VM wakes; must not block */
    PortGate(Runnable wake) {
        this.wake = wake;
    }

    /** Waits until the gate is open. If it returns true, the caller must {@link #leave}. */
    synchronized boolean enter() {
        int rejected = rejections;
        long startNs = System.nanoTime();
        arrivals++;
        waiting++;
        try {
            while (closed && rejections == rejected && System.nanoTime() - startNs < HOLD_NS) {
                wake.run();
                wait(REPEAT_MS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (rejections != rejected) {
            return false;
        }
        waiting--;
        connections += closed ? 0 : 1;
        return !closed;
    }

    /** Requests a wake for packets that the cluster network holds. They count as waiting until the gate opens or rejects. */
    public synchronized void packetsWait() {
        packets = closed;
        wake.run();
    }

    synchronized void leave() {
        connections--;
    }

    public synchronized void close() {
        closed = true;
    }

    public synchronized void open() {
        closed = false;
        packets = false;
        notifyAll();
    }

    /** Fails the connections that are waiting. */
    public synchronized void reject() {
        rejections++;
        waiting = 0;
        packets = false;
        notifyAll();
    }

    public synchronized boolean hasWaiting() {
        return waiting > 0 || packets;
    }

    /** Returns the number of connections that have passed and are still open. */
    public synchronized int connections() {
        return connections;
    }

    /** Returns the number of connections and datagrams so far. */
    public synchronized long arrivals() {
        return arrivals;
    }
}

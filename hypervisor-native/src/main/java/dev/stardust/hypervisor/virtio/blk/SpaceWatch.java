package dev.stardust.hypervisor.virtio.blk;

/**
 * Counts the disk requests of a machine that are blocked for an unusually long time, for example because the host's
 * disk is full. It notifies a listener when the first request blocks and when none is blocked any more. Thread-safe.
 */
public final class SpaceWatch {
    /**
     * Receives, in order, the user-readable reason why disk requests are blocked, or an empty string when none is. It
     * must return quickly.
     */
    @FunctionalInterface
    public interface Listener {
        void changed(String waitsFor);
    }

    private final Listener listener;
    private int waiting;

    public SpaceWatch(Listener listener) {
        this.listener = listener;
    }

    /** Records that a request is blocked. */
    public synchronized void begins(String waitsFor) {
        waiting++;
        if (waiting == 1) {
            listener.changed(waitsFor);
        }
    }

    /** Records that a request is no longer blocked. */
    public synchronized void ends() {
        waiting--;
        if (waiting == 0) {
            listener.changed("");
        }
    }
}

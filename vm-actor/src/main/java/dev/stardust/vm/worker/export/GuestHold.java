package dev.stardust.vm.worker.export;

/** Keeps a guest paused between two requests of its node. The pause ends by itself, because the node may die. Thread-safe. */
final class GuestHold {
    private final Runnable pause;
    private final Runnable resume;

    /** Identifies the current hold; null without one. */
    private Object current;

    GuestHold(Runnable pause, Runnable resume) {
        this.pause = pause;
        this.resume = resume;
    }

    /** Pauses the guest, and returns the task that ends this hold unless it has ended already. */
    synchronized Runnable begin() {
        release();
        Object hold = new Object();
        current = hold;
        pause.run();
        return () -> expire(hold);
    }

    private synchronized void expire(Object hold) {
        if (hold.equals(current)) {
            release();
        }
    }

    /** Leaves it to the caller to resume the guest. Returns false if the guest is not held. */
    synchronized boolean takeOver() {
        boolean held = current != null;
        current = null;
        return held;
    }

    synchronized void release() {
        if (takeOver()) {
            resume.run();
        }
    }
}

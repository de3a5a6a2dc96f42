package dev.stardust.cluster.background;

/** An action that runs when the JVM exits. Its thread inherits the inheritable thread-local values of the caller. */
public final class ShutdownHook {
    private final Thread thread;

    private ShutdownHook(Thread thread) {
        this.thread = thread;
    }

    /**
     * Registers the action.
     *
     * @throws IllegalStateException if the JVM is already shutting down
     */
    public static ShutdownHook add(String name, Runnable action) {
        Thread thread = new Thread(action, name);
        Runtime.getRuntime().addShutdownHook(thread);
        return new ShutdownHook(thread);
    }

    /** Unregisters the action, unless the JVM is already shutting down. */
    public void remove() {
        try {
            Runtime.getRuntime().removeShutdownHook(thread);
        } catch (IllegalStateException e) {
            // The action runs, and the JVM waits for it.
        }
    }
}

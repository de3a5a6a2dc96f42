package dev.stardust.chaos;

import dev.stardust.cluster.background.ShutdownHook;
import java.util.ArrayDeque;
import java.util.Deque;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs a tool's cleanup steps in reverse order, either on {@link #close} or when the JVM shuts down first (Ctrl-C). */
public final class Teardown implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Teardown.class);

    private final Deque<AutoCloseable> steps = new ArrayDeque<>();
    private final ShutdownHook hook = ShutdownHook.add("teardown", this::run);

    /** Registers a cleanup step and returns it. If the setup can fail half-way, register its cleanup first. */
    public <T extends AutoCloseable> T add(T step) {
        synchronized (steps) {
            steps.push(step);
        }
        return step;
    }

    /** Synchronized, because a step of the shutdown hook can make the main thread fail and call {@link #close}. */
    private synchronized void run() {
        while (true) {
            AutoCloseable step;
            synchronized (steps) {
                step = steps.poll();
            }
            if (step == null) {
                return;
            }
            try {
                step.close();
            } catch (Exception e) {
                // The remaining steps must still run.
                LOG.warn("a cleanup step failed: {}", e.toString());
            }
        }
    }

    @Override
    public void close() {
        run();
        hook.remove();
    }
}

package dev.stardust.hypervisor.machine;

import java.util.ArrayDeque;
import java.util.Deque;

/**
 * A stack of resources that are closed in reverse order of addition. If closing one fails, the others are still closed.
 */
public final class Resources implements AutoCloseable {
    private final Deque<AutoCloseable> open = new ArrayDeque<>();

    /** Adds a resource and returns it. */
    public <T extends AutoCloseable> T add(T resource) {
        open.push(resource);
        return resource;
    }

    /**
     * Closes all resources after a failed construction. Errors are added to {@code reason} as suppressed exceptions.
     */
    public void closeAfter(Throwable reason) {
        try {
            close();
        } catch (MachineException again) {
            reason.addSuppressed(again);
        }
    }

    /**
     * Closes all resources.
     *
     * @throws MachineException with the first failure, after all resources were tried
     */
    @Override
    public void close() {
        MachineException failure = null;
        while (!open.isEmpty()) {
            try {
                open.pop().close();
            } catch (Exception e) {
                if (failure == null) {
                    failure = new MachineException("cannot release all resources of the machine: " + e.getMessage(), e);
                } else {
                    failure.addSuppressed(e);
                }
            }
        }
        if (failure != null) {
            throw failure;
        }
    }
}

package dev.stardust.migration.stream;

import java.util.ArrayDeque;
import java.util.Deque;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Closes the resources of a migration session in reverse order, and continues after errors. Not thread-safe. */
public final class SessionResources implements AutoCloseable {
    private static final int MAX_HELPERS = 4;

    private static final Logger LOG = LoggerFactory.getLogger(SessionResources.class);

    private final Deque<AutoCloseable> open = new ArrayDeque<>();

    public <T extends AutoCloseable> T add(T resource) {
        open.push(resource);
        return resource;
    }

    @Override
    public void close() {
        while (!open.isEmpty()) {
            try {
                open.pop().close();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (Exception e) {
                LOG.warn("cannot release a resource of a migration: {}", e.toString());
            }
        }
    }

    /** Returns how many threads may help with one stage of a stream. Two cores are left to the stream's own threads. */
    public static int helperThreads() {
        return Math.max(0, Math.min(MAX_HELPERS, Runtime.getRuntime().availableProcessors() - 2));
    }
}

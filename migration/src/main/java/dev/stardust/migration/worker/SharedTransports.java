package dev.stardust.migration.worker;

import dev.stardust.cluster.stream.StreamTransport;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/**
 * Shares a worker's connections to the host's Aeron media driver among its migration sessions: one for sending and one
 * for receiving. Each connection costs a thread, so the last session closes it.
 */
final class SharedTransports {
    private final Map<Key, Shared> open = new HashMap<>();

    private record Key(Path directory, String endpoint) {}

    private static final class Shared {
        final StreamTransport transport;
        int users;

        Shared(StreamTransport transport) {
            this.transport = transport;
        }
    }

    /** One session's reference to a connection. */
    final class Lease implements AutoCloseable {
        private final Key key;
        private final StreamTransport transport;
        private boolean closed;

        private Lease(Key key, StreamTransport transport) {
            this.key = key;
            this.transport = transport;
        }

        StreamTransport transport() {
            return transport;
        }

        @Override
        public void close() {
            synchronized (SharedTransports.this) {
                if (!closed) {
                    closed = true;
                    release(key);
                }
            }
        }
    }

    /** Returns a lease, and connects first if necessary, which may block. {@code endpoint} is empty for sending. */
    synchronized Lease lease(Path directory, String endpoint) {
        Key key = new Key(directory, endpoint);
        Shared shared = open.get(key);
        if (shared == null) {
            shared = new Shared(StreamTransport.connectBriefly(directory, endpoint));
            open.put(key, shared);
        }
        shared.users++;
        return new Lease(key, shared.transport);
    }

    private void release(Key key) {
        Shared shared = open.get(key);
        if (--shared.users == 0) {
            open.remove(key);
            shared.transport.close();
        }
    }
}

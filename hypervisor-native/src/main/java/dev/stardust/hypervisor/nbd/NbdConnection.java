package dev.stardust.hypervisor.nbd;

import dev.stardust.hypervisor.libc.IoThreads;
import dev.stardust.hypervisor.libc.LocalListener;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One NBD client connection. Its threads take turns reading requests: a thread that has read one lets the next thread
 * read while it serves its own. A slow request, such as a flush, therefore does not block the others. Threads are
 * started on demand.
 */
final class NbdConnection {
    /** The number of threads that a connection keeps. It borrows more from {@link IoThreads}. */
    static final int MAX_THREADS = 4;

    private static final Logger LOG = LoggerFactory.getLogger(NbdConnection.class);

    /** Large enough for backends to decompress chunks on these threads. */
    private static final int STACK_BYTES = 256 << 10;

    private final NbdServer server;
    private final int number;
    private final LocalListener.Connection socket;
    private final long sinceNanos = System.nanoTime();
    private final SocketInput input;
    private final SocketOutput output;

    /**
     * Held by the thread that reads the next request. It is a monitor, because waiting for a monitor does not allocate.
     */
    private final Object turn = new Object();

    private final AtomicInteger waiting = new AtomicInteger();

    /** Whether reading of requests has stopped. Guarded by {@link #turn}. */
    private boolean ended;

    /** The number of threads started. Guarded by {@link #turn}. */
    private int started;

    private volatile NegotiatedExport agreed;

    /** The number of live threads; the last to exit closes the socket. Guarded by this. */
    private int threads;

    /** The number of threads to return to {@link IoThreads}. Guarded by this. */
    private int borrowed;

    private boolean closed;

    /** Takes ownership of a blocking connection. */
    NbdConnection(NbdServer server, int number, LocalListener.Connection socket) {
        this.server = server;
        this.number = number;
        this.socket = socket;
        input = new SocketInput(socket);
        output = new SocketOutput(socket);
    }

    /** Starts the first thread, which runs the handshake. */
    void start() {
        startThread(this::handshakeAndServe);
    }

    private void startThread(Runnable work) {
        int index = started++;
        synchronized (this) {
            threads++;
        }
        Thread thread = new Thread(null, () -> run(work), "nbd-" + number + "-" + index, STACK_BYTES);
        thread.setDaemon(true);
        try {
            thread.start();
        } catch (OutOfMemoryError e) {
            // The system's thread limit is reached. The existing threads keep serving.
            LOG.warn("cannot start another thread for an NBD client of {}: {}", server.path(), e.getMessage());
            threadEnded();
        }
    }

    private synchronized void borrowThread() {
        if (MAX_THREADS + borrowed < IoThreads.PER_DISK && IoThreads.startExtra(borrowed, () -> run(this::serve))) {
            borrowed++;
            threads++;
        }
    }

    private void run(Runnable work) {
        try {
            work.run();
        } catch (RuntimeException | Error e) {
            LOG.error("closing the connection of an NBD client of {} after an internal server error", server.path(), e);
            hangUp();
        } finally {
            threadEnded();
        }
    }

    private void handshakeAndServe() {
        if (new Handshake(input, output, server.exports(), this::agree).run()) {
            serve();
        }
    }

    private void agree(NegotiatedExport choice) {
        agreed = choice;
        server.agreed();
    }

    private void serve() {
        try (RequestServer requests = new RequestServer(server, this, agreed, input, output)) {
            boolean goesOn = true;
            while (goesOn && queueForTurn()) {
                goesOn = receive(requests) && requests.serve();
            }
        }
    }

    /**
     * Returns false if this thread is surplus and must exit. Any thread may exit in place of a borrowed one, which may
     * be blocked on the idle socket.
     */
    private synchronized boolean queueForTurn() {
        if (borrowed > 0 && (waiting.get() > 0 || IoThreads.exceedsShare(borrowed))) {
            borrowed--;
            IoThreads.release(1);
            return false;
        }
        waiting.incrementAndGet();
        return true;
    }

    /** Waits for this thread's turn and reads a request. Returns false if the connection is finished. */
    private boolean receive(RequestServer requests) {
        synchronized (turn) {
            waiting.decrementAndGet();
            if (ended || !requests.receive()) {
                ended = true;
                return false;
            }
            if (waiting.get() == 0) {
                if (started < MAX_THREADS) {
                    startThread(this::serve);
                } else if (requests.isSmall()) {
                    borrowThread();
                }
            }
            return true;
        }
    }

    private void threadEnded() {
        boolean last;
        synchronized (this) {
            threads--;
            last = threads == 0;
            if (last) {
                closed = true;
                IoThreads.release(borrowed);
                socket.close();
                input.close();
            }
        }
        if (last) {
            server.ended(this);
        }
    }

    /** Returns whether the handshake has exceeded its time limit. */
    boolean isHandshakeExpired(long nowNanos, long limitNanos) {
        return agreed == null && nowNanos - sinceNanos > limitNanos;
    }

    /** Returns whether the handshake is in progress. */
    boolean isHandshaking() {
        return agreed == null;
    }

    /** Returns whether the client has selected that disk, or may be about to. */
    boolean mayUse(String export) {
        return agreed == null || agreed.export().name().equals(export);
    }

    /** Returns whether a reply is being sent. */
    boolean isSending() {
        return output.isSending();
    }

    /** Shuts down the connection, even with requests in flight. Its threads exit shortly afterwards. */
    synchronized void hangUp() {
        if (!closed) {
            socket.hangUp();
        }
    }
}

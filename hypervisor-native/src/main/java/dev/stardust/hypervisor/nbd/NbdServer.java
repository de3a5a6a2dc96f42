package dev.stardust.hypervisor.nbd;

import dev.stardust.hypervisor.libc.LocalListener;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.Threads;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves disks over the Network Block Device (NBD) protocol on a Unix socket of mode 0600, to at most 16 clients or two
 * per disk, whichever is more. Up to 16 requests per client run concurrently and complete in any order. A flush
 * covers the completed writes of all clients. A request may carry 32 MiB, and is processed in pieces of 2 MiB. A client
 * is disconnected if it violates the protocol or does not select a disk within 10 s.
 */
public final class NbdServer implements AutoCloseable {
    static final int MAX_CLIENTS = 16;

    private static final Logger LOG = LoggerFactory.getLogger(NbdServer.class);

    private static final long HANDSHAKE_LIMIT_MS = 10_000;
    private static final int LATE_CHECK_MS = 500;
    private static final long ANSWER_LIMIT_MS = 10_000;
    private static final long LOG_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long ACCEPT_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final int STACK_BYTES = 256 << 10;

    private final Path path;
    private final List<NbdExport> exports;
    private final long handshakeLimitNanos;
    private final long answerLimitMs;
    private final RequestGate gate = new RequestGate();
    private final TransferPool transfers = new TransferPool();
    private final LocalListener listener;
    private final Thread acceptor;
    private final Set<NbdConnection> connections = new HashSet<>();
    private volatile boolean closed;

    /** Whether a client has ever selected a disk. Guarded by this. */
    private boolean wasUsed;

    /** The time of the last logged disk error, and the number of errors suppressed since. Guarded by this. */
    private long loggedNanos = System.nanoTime() - LOG_PAUSE_NANOS;

    private long unlogged;

    /**
     * Listens on a path, replacing a stale socket.
     *
     * @param exports the disks, with distinct names; if there is only one, a client may omit its name
     * @throws IllegalArgumentException if the path is too long for a socket, or two disks have the same name
     * @throws NativeException if another process is listening on the path
     */
    public NbdServer(Path path, List<NbdExport> exports) {
        this(path, exports, HANDSHAKE_LIMIT_MS, ANSWER_LIMIT_MS);
    }

    NbdServer(Path path, List<NbdExport> exports, long handshakeLimitMs, long answerLimitMs) {
        if (exports.stream().map(NbdExport::name).distinct().count() < exports.size()) {
            throw new IllegalArgumentException("two disks exported at " + path + " have the same name");
        }
        this.path = path;
        this.exports = new CopyOnWriteArrayList<>(exports);
        this.answerLimitMs = answerLimitMs;
        handshakeLimitNanos = TimeUnit.MILLISECONDS.toNanos(handshakeLimitMs);
        listener = LocalListener.at(path, MAX_CLIENTS);
        acceptor = new Thread(null, this::acceptAll, "nbd-accept", STACK_BYTES);
        acceptor.setDaemon(true);
        acceptor.start();
    }

    private void acceptAll() {
        int number = 0;
        while (!closed) {
            try {
                LocalListener.Connection client = listener.accept(closeExpiredHandshakes() ? LATE_CHECK_MS : -1);
                if (client != null) {
                    addClient(client, number++);
                }
            } catch (IOException e) {
                LOG.warn("cannot accept an NBD client at {}: {}", path, e.getMessage());
                LockSupport.parkNanos(ACCEPT_PAUSE_NANOS);
            }
        }
    }

    /** Disconnects clients whose handshake has timed out. Returns whether any handshake is in progress. */
    private synchronized boolean closeExpiredHandshakes() {
        long now = System.nanoTime();
        boolean some = false;
        for (NbdConnection connection : connections) {
            some |= connection.isHandshaking();
            if (connection.isHandshakeExpired(now, handshakeLimitNanos)) {
                LOG.warn(
                        "disconnecting an NBD client of {}: it did not select a disk before the handshake timeout",
                        path);
                connection.hangUp();
            }
        }
        return some;
    }

    private synchronized void addClient(LocalListener.Connection client, int number) {
        if (closed || connections.size() >= Math.max(MAX_CLIENTS, 2 * exports.size())) {
            LOG.warn("refused an NBD client at {}: {} clients are already connected", path, connections.size());
            client.close();
            return;
        }
        NbdConnection connection = new NbdConnection(this, number, client);
        connections.add(connection);
        connection.start();
    }

    /** Exports another disk, whose name must be new. */
    public void add(NbdExport export) {
        exports.add(export);
    }

    /** Stops exporting a disk and disconnects its clients. The disk is not accessed after this returns. */
    public synchronized void remove(String name) {
        exports.removeIf(export -> export.name().equals(name));
        List<NbdConnection> users =
                connections.stream().filter(c -> c.mayUse(name)).toList();
        users.forEach(NbdConnection::hangUp);
        awaitClosed(users);
    }

    Path path() {
        return path;
    }

    List<NbdExport> exports() {
        return exports;
    }

    RequestGate gate() {
        return gate;
    }

    TransferPool transfers() {
        return transfers;
    }

    /** Records that a client has selected a disk. */
    synchronized void agreed() {
        wasUsed = true;
    }

    /** Removes a connection after all its threads have exited. */
    synchronized void ended(NbdConnection connection) {
        connections.remove(connection);
        if (connections.isEmpty()) {
            transfers.trim();
        }
        notifyAll();
    }

    /**
     * Logs a disk error, at most one per second, and returns the NBD error code. A lack of space is left to the client
     * to report.
     */
    synchronized int failed(NbdExport export, Exception e) {
        if (e instanceof BackendWaitException) {
            return Nbd.ENOSPC;
        }
        long now = System.nanoTime();
        if (now - loggedNanos < LOG_PAUSE_NANOS) {
            unlogged++;
        } else {
            LOG.error(
                    "a request to disk {} at {} failed ({} earlier errors were not logged)",
                    export.name(),
                    path,
                    unlogged,
                    e);
            loggedNanos = now;
            unlogged = 0;
        }
        return Nbd.EIO;
    }

    /**
     * Blocks new requests and waits for in-flight ones. No disk is accessed until {@link #resume()}. A write of more
     * than 2 MiB may be paused partway. A client that does not read a reply for 10 s during this wait is disconnected.
     */
    public void quiesce() {
        while (!gate.hold(answerLimitMs)) {
            hangUp(true);
        }
    }

    /** Resumes serving requests, starting with the blocked ones. */
    public void resume() {
        gate.release();
    }

    /**
     * Waits until at least one client has selected a disk and all such clients have disconnected, or until the server
     * is closed.
     */
    public synchronized void awaitLastClient() throws InterruptedException {
        while (!closed && !(wasUsed && connections.stream().allMatch(NbdConnection::isHandshaking))) {
            wait();
        }
    }

    private synchronized void hangUp(boolean onlySending) {
        connections.stream().filter(c -> !onlySending || c.isSending()).forEach(NbdConnection::hangUp);
    }

    /** Completes in-flight requests, disconnects the clients and removes the socket. The disks stay open. */
    @Override
    public void close() {
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            notifyAll();
        }
        listener.wake();
        Threads.join(acceptor);
        listener.close();
        try {
            Files.deleteIfExists(path);
        } catch (IOException e) {
            LOG.warn("cannot remove the socket {}: {}", path, e.toString());
        }
        quiesce();
        gate.close();
        hangUp(false);
        awaitClosed(connections);
    }

    private synchronized void awaitClosed(Collection<NbdConnection> awaited) {
        boolean interrupted = false;
        while (awaited.stream().anyMatch(connections::contains)) {
            try {
                wait();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}

package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.volume.ChunksAwaitedException;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.LocalListener;
import dev.stardust.hypervisor.virtio.blk.BackendAbsentException;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.mirror.DiskCopy;
import dev.stardust.vm.worker.mirror.MirrorConnection;
import dev.stardust.vm.worker.mirror.MirrorMessage;
import dev.stardust.vm.worker.mirror.MirrorSource;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends a guest's writes through a {@link MirrorSource}, to which the node connects over a Unix socket. Thread-safe.
 *
 * <p>The disk of an incoming migration is still a standby copy, which the node writes to. The worker opens it for writing
 * when the node first connects, after the commit. Until then the guest's requests wait.
 */
final class MirroredDisk implements AutoCloseable {
    /** A wait of this length is reported in the VM's status. */
    private static final long USUAL_NS = TimeUnit.SECONDS.toNanos(5);

    private static final Logger LOG = LoggerFactory.getLogger(MirroredDisk.class);

    /** A pending request prevents pausing the VM, so a request gives up after this time and the device retries it. */
    private static final long REQUEST_WAIT_NS = TimeUnit.MILLISECONDS.toNanos(500);

    /** Smaller messages let the standbys write while the next part is on its way. */
    private static final int WRITE_BYTES = RegionLayout.STANDARD.messageBytes() / 4;

    /** The worker's heap is small, and must not fill while the node is frozen. */
    private static final long MAX_QUEUED_BYTES = WRITE_BYTES;

    private static final long QUEUE_PAUSE_NS = 50_000;
    private static final long CLOSE_MS = 10_000;
    private static final RetryPolicy CHUNK_WAIT = RetryPolicy.FAST.withinSeconds(30);

    /** Opens the disk for writing. */
    @FunctionalInterface
    interface Opener {
        MachineDisk open() throws IOException;
    }

    private final CopyPaths paths;
    private final Path socket;
    private final Opener opener;
    private final LocalListener listener;
    private final Lane threads = Background.shared().lane("mirror", Lane.UNLIMITED);

    /** Notified when the source has handled a message or lost its connection. */
    private final Object progress = new Object();

    private DiskCopy copy;
    private volatile MirrorSource source;
    private volatile MirrorConnection node;
    private volatile boolean closed;

    /** Until this time, writes wait so that a flush that timed out can be retried first. */
    private volatile long flushFirstNs = System.nanoTime();

    MirroredDisk(CopyPaths paths, Path socket, Opener opener, boolean incoming) throws IOException {
        this.paths = paths;
        this.socket = socket;
        this.opener = opener;
        Files.deleteIfExists(socket); // A killed worker leaves it behind.
        listener = LocalListener.at(socket, 1);
        try {
            if (!incoming) {
                open();
            }
        } catch (IOException e) {
            listener.close();
            throw e;
        }
        threads.execute(this::acceptAll);
    }

    private synchronized void open() throws IOException {
        if (source == null) {
            copy = copy == null ? new DiskCopy(paths, opener.open()) : copy;
            source = new MirrorSource(copy);
        }
    }

    private void acceptAll() {
        try (listener) {
            while (!closed) {
                LocalListener.Connection accepted = listener.accept(-1);
                if (accepted != null) {
                    MirrorConnection connection = new MirrorConnection(new SocketChannelAdapter(accepted));
                    MirrorConnection before = node;
                    node = connection;
                    if (before != null) {
                        before.close();
                    }
                    if (closed || !threads.offer(() -> serve(connection))) {
                        connection.close();
                    }
                }
            }
        } catch (IOException e) {
            LOG.error("cannot accept the node's connection at {}: {}", socket, e.getMessage());
        }
    }

    private void serve(MirrorConnection connection) {
        try {
            open();
            source.attach(connection);
            while (true) {
                MirrorMessage message = connection.receive();
                CHUNK_WAIT.call(e -> e instanceof ChunksAwaitedException && !closed, () -> {
                    source.handle(connection, message);
                    return null;
                });
                signal();
            }
        } catch (IOException e) {
            LOG.debug("the connection at {} has ended: {}", socket, e.toString());
        } finally {
            connection.close();
            if (source != null) {
                source.detach(connection);
            }
            signal();
        }
    }

    private void signal() {
        synchronized (progress) {
            progress.notifyAll();
        }
    }

    private void await(BooleanSupplier condition, long endNs) throws IOException {
        synchronized (progress) {
            while (!condition.getAsBoolean()) {
                long leftNs = endNs - System.nanoTime();
                if (leftNs <= 0) {
                    throw waits();
                }
                try {
                    TimeUnit.NANOSECONDS.timedWait(progress, leftNs);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new InterruptedIOException();
                }
            }
        }
    }

    boolean isOpen() {
        return source != null;
    }

    /** Throws unless the disk has the guest's data. */
    MirrorSource requireOpen() throws IOException {
        MirrorSource open = source;
        if (open == null) {
            throw new BackendAbsentException(USUAL_NS);
        }
        return open;
    }

    private MirrorSource awaitCapacity(long endNs) throws IOException {
        MirrorSource open = requireOpen();
        if (System.nanoTime() - flushFirstNs < 0) {
            throw waits();
        }
        await(open::hasCapacity, endNs);
        while (node != null && node.queuedBytes() > MAX_QUEUED_BYTES) {
            if (System.nanoTime() - endNs > 0) {
                throw waits();
            }
            LockSupport.parkNanos(QUEUE_PAUSE_NS);
        }
        return open;
    }

    /** Each part has its own time limit, so that a large write completes on a slow link. */
    void write(long offset, long address, int length) throws IOException {
        for (int done = 0; done < length; done += WRITE_BYTES) {
            MirrorSource open = awaitCapacity(System.nanoTime() + REQUEST_WAIT_NS);
            // The guest may change its buffer meanwhile, and all copies must get the same bytes.
            byte[] data = new byte[Math.min(WRITE_BYTES, length - done)];
            NativeBuffer.copy(address + done, data, 0, data.length);
            open.write(offset + done, data);
        }
    }

    void zero(long offset, long length) throws IOException {
        awaitCapacity(System.nanoTime() + REQUEST_WAIT_NS).zero(offset, length);
    }

    void flush() throws IOException {
        MirrorSource open = requireOpen();
        long id = open.flush();
        boolean confirmed = false;
        try {
            await(() -> open.isConfirmed(id), System.nanoTime() + REQUEST_WAIT_NS);
            confirmed = true;
        } finally {
            flushFirstNs = System.nanoTime() + (confirmed ? 0 : USUAL_NS);
        }
    }

    @Override
    public void close() throws IOException {
        if (closed) {
            return;
        }
        closed = true;
        Files.deleteIfExists(socket);
        listener.wake();
        if (node != null) {
            node.close();
        }
        threads.shutdownAndWait(CLOSE_MS);
        synchronized (this) {
            if (copy != null) {
                copy.close();
            }
        }
    }

    private static BackendWaitException waits() {
        return new BackendWaitException(
                "waiting for its disk writes to be replicated to other hosts",
                USUAL_NS,
                new IOException("the node has not replicated the previous writes yet"));
    }
}

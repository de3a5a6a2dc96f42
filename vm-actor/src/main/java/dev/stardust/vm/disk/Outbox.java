package dev.stardust.vm.disk;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;

/**
 * Passes a guest's writes to a replicated volume or disk from the worker to the node, while the cluster has hosts without
 * mirrors. The worker logs the writes in a file and
 * hands it over by renaming it. The node deletes the file once other hosts have the data, and a guest flush waits for
 * that. Thread-safe.
 */
public final class Outbox implements Replication, AutoCloseable {
    /** The name of the handed-over file in the volume's directory. */
    public static final String FILE = "outbox";

    /** The event that announces a handed-over file, or the socket of a mirror's source. */
    public static final String EVENT = "outbox";

    /** The size at which the file is handed over without a flush. Larger writes are split into records of this size. */
    private static final int FULL_BYTES = 8 << 20;

    /**
     * A pending request prevents pausing the VM, so a request gives up after this time and the device retries it. The time
     * includes the wait for the lock, or the waits of concurrent requests would add up.
     */
    private static final RetryPolicy REQUEST_WAIT =
            RetryPolicy.every(Duration.ofNanos(300_000)).within(Duration.ofMillis(500));

    private final Volume volume;
    private final Path given;
    private final Path filling;
    private final DiskEvents events;
    private final NativeBuffer head = new NativeBuffer(WriteBatch.HEAD_BYTES);
    private OutboxFile file;
    private long bytes;

    /** Until this time, writes wait so that a flush that timed out can be retried first. */
    private long flushFirstNs = System.nanoTime();

    /** @param given the file that is handed over */
    Outbox(Volume volume, Path given, DiskEvents events) {
        this.volume = volume;
        this.events = events;
        this.given = given;
        filling = given.resolveSibling(given.getFileName() + OutboxFile.FILLING);
    }

    /**
     * Logs a write only after it succeeds. A write that must wait is retried and would otherwise be logged repeatedly.
     */
    @Override
    public void write(long offset, long address, int length) throws IOException {
        write(offset, address, length, REQUEST_WAIT.start());
    }

    private synchronized void write(long offset, long address, int length, Retry retry) throws IOException {
        for (int done = 0; done < length; done += FULL_BYTES) {
            int n = Math.min(FULL_BYTES, length - done);
            makeRoom(retry);
            volume.write(offset + done, address + done, n);
            bytes = file.write(putHead(offset + done, n, false), address + done, n);
        }
    }

    @Override
    public void zero(long offset, long length) throws IOException {
        zero(offset, length, REQUEST_WAIT.start());
    }

    private synchronized void zero(long offset, long length, Retry retry) throws IOException {
        makeRoom(retry);
        volume.zero(offset, length);
        bytes = putHead(offset, length, true);
    }

    private long putHead(long offset, long length, boolean zeros) throws IOException {
        WriteBatch.putHead(head.buffer(), offset, length, zeros);
        return file.write(bytes, head.address(), WriteBatch.HEAD_BYTES);
    }

    private void makeRoom(Retry retry) throws IOException {
        if (System.nanoTime() - flushFirstNs < 0) {
            throw Replication.waits();
        }
        if (bytes >= FULL_BYTES) {
            handOver(retry);
        }
        if (file == null) {
            file = new OutboxFile(filling);
        }
    }

    @Override
    public void flush() throws IOException {
        flush(REQUEST_WAIT.start());
    }

    private synchronized void flush(Retry retry) throws IOException {
        try {
            if (bytes > 0) {
                handOver(retry);
            }
            volume.flush();
            awaitTaken(retry);
            flushFirstNs = System.nanoTime();
        } catch (BackendWaitException e) {
            flushFirstNs = System.nanoTime() + USUAL_NS;
            throw e;
        }
    }

    /** Leaves no file behind that was created before the worker had the data key. */
    synchronized void handOverPlain() throws IOException {
        if (file == null) {
            Files.deleteIfExists(filling);
        } else if (file.isPlain()) {
            handOver(REQUEST_WAIT.start());
        }
    }

    private void handOver(Retry retry) throws IOException {
        awaitTaken(retry);
        file.truncate(bytes); // Drops a partial record left by a write that ran out of space.
        AtomicWrite.to(given).publish(filling);
        close();
        events.emit(EVENT, Map.of());
    }

    private void awaitTaken(Retry retry) throws BackendWaitException {
        while (!Files.notExists(given)) {
            if (!retry.pause()) {
                throw Replication.waits();
            }
        }
    }

    /** Closes the file. Unflushed writes are not replicated. */
    @Override
    public synchronized void close() throws IOException {
        OutboxFile open = file;
        file = null;
        bytes = 0;
        if (open != null) {
            open.close();
        }
    }
}

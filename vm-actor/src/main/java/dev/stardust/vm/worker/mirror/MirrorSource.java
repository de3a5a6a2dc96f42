package dev.stardust.vm.worker.mirror;

import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.vm.worker.mirror.MirrorMessage.Checkpoint;
import dev.stardust.vm.worker.mirror.MirrorMessage.Clean;
import dev.stardust.vm.worker.mirror.MirrorMessage.Compare;
import dev.stardust.vm.worker.mirror.MirrorMessage.Digest;
import dev.stardust.vm.worker.mirror.MirrorMessage.Failed;
import dev.stardust.vm.worker.mirror.MirrorMessage.Fetch;
import dev.stardust.vm.worker.mirror.MirrorMessage.Flush;
import dev.stardust.vm.worker.mirror.MirrorMessage.Opened;
import dev.stardust.vm.worker.mirror.MirrorMessage.Regions;
import dev.stardust.vm.worker.mirror.MirrorMessage.Released;
import dev.stardust.vm.worker.mirror.MirrorMessage.Repair;
import dev.stardust.vm.worker.mirror.MirrorMessage.Survey;
import dev.stardust.vm.worker.mirror.MirrorMessage.Synced;
import dev.stardust.vm.worker.mirror.MirrorMessage.Write;
import dev.stardust.vm.worker.mirror.MirrorMessage.Zero;
import java.io.IOException;
import java.util.BitSet;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;

/**
 * The only writer of a mirror's primary copy. It runs in the VM's worker, or in the node if no VM writes to the disk.
 * Writes continue without a primary, because the dirty regions cover them. Flushes do not. Thread-safe.
 */
public final class MirrorSource {
    /** A connection to the primary. Its methods do not block. */
    public interface Link {
        void send(MirrorMessage message);

        void close();
    }

    private final MirrorDisk disk;
    private DirtyRegions dirty;

    /** The ranges of failed writes, which may have changed this copy alone. */
    private final Set<Zero> torn = new HashSet<>();

    private Link link;
    private long openedBytes;
    private long sentBytes;
    private long releasedBytes;
    private long flushId;
    private long confirmedId = -1;
    private boolean changed;
    private boolean failed;

    public MirrorSource(MirrorDisk disk) throws IOException {
        this.disk = disk;
        dirty = new DirtyRegions(disk);
        openedBytes = disk.sizeBytes();
    }

    /** Starts to use a connection, and closes the previous one. */
    public synchronized void attach(Link next) throws IOException {
        restart();
        followGrowth();
        next.send(new Opened(openedBytes, disk.origin(), flushId));
        link = next;
        sentBytes = 0;
        releasedBytes = 0;
        if (failed) {
            send(new Failed());
        }
    }

    /** Forgets a connection that has closed. */
    public synchronized void detach(Link closed) {
        if (closed.equals(link)) {
            restart();
        }
    }

    /** The next primary compares the dirty regions, so closing the connection repairs any difference. */
    private void restart() {
        Link before = link;
        link = null;
        torn.clear();
        if (before != null) {
            before.close();
        }
    }

    private void followGrowth() throws IOException {
        long sizeBytes = disk.sizeBytes();
        if (sizeBytes != openedBytes) {
            restart();
            disk.storeDirty(dirty.regions()); // The added regions have no writes, so they need no comparison.
            dirty = new DirtyRegions(disk);
            openedBytes = sizeBytes;
            changed = true;
        }
    }

    /** Whether the standbys keep up. A caller must not write while they do not. */
    public synchronized boolean hasCapacity() {
        return link == null || sentBytes - releasedBytes < disk.layout().windowBytes();
    }

    /** Writes at most {@link RegionLayout#messageBytes}. The array must not change afterwards. */
    public synchronized void write(long offset, byte[] data) throws IOException {
        Zero range = begin(offset, data.length);
        disk.write(offset, data);
        end(range, new Write(offset, data));
    }

    public synchronized void zero(long offset, long length) throws IOException {
        Zero range = begin(offset, length);
        disk.zero(offset, length);
        end(range, range);
    }

    private Zero begin(long offset, long length) throws IOException {
        followGrowth();
        Objects.checkFromIndexSize(offset, /* size= */ length, /* length= */ openedBytes);
        dirty.mark(offset, length);
        changed = true;
        Zero range = new Zero(offset, length);
        if (link != null) {
            torn.add(range);
        }
        return range;
    }

    private void end(Zero range, MirrorMessage change) {
        torn.remove(range);
        send(change);
    }

    private void send(MirrorMessage message) {
        if (link != null) {
            sentBytes += MirrorMessage.weightOf(message);
            link.send(message);
        }
    }

    /** Starts a flush of the standbys, and syncs this copy meanwhile. Returns the id for {@link #isConfirmed}. */
    public long flush() throws IOException {
        long id = requestFlush();
        sync();
        return id;
    }

    private synchronized long requestFlush() throws IOException {
        followGrowth();
        if (changed) {
            sendFlush(false);
        }
        return flushId;
    }

    private void sendFlush(boolean checkpoint) {
        if (!torn.isEmpty()) {
            restart();
        }
        changed = false;
        send(new Flush(++flushId, 0, checkpoint));
    }

    private void sync() throws IOException {
        try {
            disk.sync();
        } catch (DiskFullException e) {
            throw e;
        } catch (IOException e) {
            reportFailure();
            try {
                disk.markFailed();
            } catch (IOException unmarked) {
                e.addSuppressed(unmarked);
            }
            throw e;
        }
    }

    private synchronized void reportFailure() {
        if (!failed) {
            failed = true;
            send(new Failed());
        }
    }

    /** Whether all copies that count as in sync have synced the writes before a flush. */
    public synchronized boolean isConfirmed(long id) {
        return confirmedId >= id;
    }

    /** Handles a message of the primary. If it fails, the caller may repeat it or close the connection. */
    public synchronized void handle(Link from, MirrorMessage message) throws IOException {
        followGrowth();
        if (!from.equals(link)) {
            return;
        }
        if (message instanceof Synced synced) {
            confirmedId = Math.max(confirmedId, synced.id());
        } else if (message instanceof Released released) {
            releasedBytes = released.bytes();
        } else if (!failed) {
            serve(message);
        }
    }

    private void serve(MirrorMessage request) throws IOException {
        if (request instanceof Survey survey) {
            BitSet written = survey.withWritten() ? disk.writtenRegions() : new BitSet();
            send(new Regions(survey.tag(), disk.origin(), dirty.regions(), written));
        } else if (request instanceof Digest digest) {
            send(new Compare(digest.tag(), digest.region(), disk.digests(digest.region())));
        } else if (request instanceof Fetch fetch) {
            send(new Repair(fetch.tag(), fetch.offset(), disk.read(fetch.offset(), fetch.length())));
        } else if (request instanceof Checkpoint) {
            checkpoint();
        } else if (request instanceof Clean) {
            dirty.clean();
        } else {
            throw new IOException(
                    "the primary sent an unexpected " + request.getClass().getSimpleName());
        }
    }

    private void checkpoint() throws IOException {
        try {
            sync();
        } catch (IOException e) {
            if (failed) {
                return; // The connection must stay open for the report.
            }
            throw e;
        }
        dirty.checkpoint();
        sendFlush(true);
    }
}

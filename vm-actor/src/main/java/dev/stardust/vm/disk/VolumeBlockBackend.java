package dev.stardust.vm.disk;

import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.volume.ChunksAwaitedException;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.hypervisor.virtio.blk.BackendFullException;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.vm.worker.EventSink;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** A volume behind a virtio-blk device. */
public final class VolumeBlockBackend implements BlockBackend {
    private static final String AWAITS = "waiting for parts of its disk that are on other hosts";
    private static final String UNSETTLED = "waiting for the registry to commit its migration";

    /** How long what another host has may take to come. */
    private static final long USUAL_NS = TimeUnit.SECONDS.toNanos(2);

    private final Volume volume;

    /** Null of a disk that is on this host alone. */
    private final Outbox outbox;

    private volatile boolean holdsFlushes;

    /** Takes the volume over: it is closed with the backend. */
    public VolumeBlockBackend(Volume volume) {
        this(volume, null);
    }

    private VolumeBlockBackend(Volume volume, Outbox outbox) {
        this.volume = volume;
        this.outbox = outbox;
    }

    /** The same, in its place, whose writes also go to the {@link Outbox} in that folder. */
    public VolumeBlockBackend replicated(Path folder, EventSink events) {
        return new VolumeBlockBackend(volume, new Outbox(volume, folder, events));
    }

    /** Whether a flush waits for other hosts. */
    public boolean isReplicated() {
        return outbox != null;
    }

    /** Whether flushes wait, since the disk is not yet this host's for good. */
    public void holdFlushes(boolean on) {
        holdsFlushes = on;
    }

    public Volume volume() {
        return volume;
    }

    @Override
    public long sizeBytes() {
        return volume.sizeBytes();
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        try {
            volume.read(offset, address, length);
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public void write(long offset, long address, int length) throws IOException {
        try {
            if (outbox == null) {
                volume.write(offset, address, length);
            } else {
                outbox.write(offset, address, length);
            }
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public void writeZeroes(long offset, long length) throws IOException {
        try {
            if (outbox == null) {
                volume.zero(offset, length);
            } else {
                outbox.zero(offset, length);
            }
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public long extent(long offset, long length) throws IOException {
        return volume.extent(offset, length);
    }

    @Override
    public void flush() throws IOException {
        if (holdsFlushes) {
            throw new BackendWaitException(UNSETTLED, USUAL_NS, new IOException(UNSETTLED));
        }
        try {
            if (outbox == null) {
                volume.flush();
            } else {
                outbox.flush();
            }
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    private static IOException forDevice(IOException e) {
        if (e instanceof DiskFullException) {
            return new BackendFullException(e);
        }
        return e instanceof ChunksAwaitedException ? new BackendWaitException(AWAITS, USUAL_NS, e) : e;
    }

    @Override
    public void close() throws IOException {
        try (outbox) {
            volume.close();
        }
    }
}

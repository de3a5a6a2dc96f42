package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.volume.ChunksAwaitedException;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.hypervisor.virtio.blk.BackendFullException;
import dev.stardust.hypervisor.virtio.blk.BackendWaitException;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import dev.stardust.hypervisor.virtio.blk.DiskContent;
import dev.stardust.vm.worker.mirror.CopyPaths;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** Adapts a {@link Volume} to the backend interface of a virtio-blk device. */
public final class VolumeBlockBackend implements BlockBackend {
    private static final String AWAITS = "waiting for disk data from other hosts";
    private static final String UNSETTLED = "waiting for its migration to be committed to the cluster state";

    /** The time that a fetch from another host may take before the wait is reported. */
    private static final long USUAL_NS = TimeUnit.SECONDS.toNanos(2);

    /** Replaced once, when a mirror has migrated here. */
    private volatile Volume volume;

    /** Null for an unreplicated disk. */
    private MirroredDisk mirror;

    /** Null unless a worker has opened the disk. */
    private final VolumeContent content;

    private volatile boolean holdsFlushes;
    private volatile long mappedBytes;

    /** Takes ownership of the volume and closes it with the backend. */
    public VolumeBlockBackend(Volume volume) {
        this(volume, null);
    }

    VolumeBlockBackend(Volume volume, VolumeContent content) {
        this.content = content;
        this.volume = volume;
    }

    /** Makes this backend write to a mirror, before its first use. {@code reopen} is null unless the disk is incoming. */
    void mirror(CopyPaths paths, Path socket, MirroredDisk.Opener reopen) throws IOException {
        mirror = new MirroredDisk(
                paths, socket, () -> reopen == null ? (MachineDisk) volume : switchTo(reopen), reopen != null);
    }

    private MachineDisk switchTo(MirroredDisk.Opener reopen) throws IOException {
        if (volume instanceof MachineDisk disk && disk.isWritable()) {
            return disk;
        }
        MachineDisk writable = reopen.open();
        Volume preview = volume;
        content.switchTo(writable);
        volume = writable;
        preview.close();
        return writable;
    }

    /** Whether standby hosts have the disk, so that a migration need not send it. */
    public boolean isMirrored() {
        return mirror != null;
    }

    private void requireOpen() throws IOException {
        if (mirror != null) {
            mirror.requireOpen();
        }
    }

    /** Rejects writes to the part of the disk that a DAX window shows, because a restore rebuilds the window from it. */
    public void protectStart(long bytes) {
        mappedBytes = bytes;
    }

    private void requireWritable(long offset) throws IOException {
        if (offset < mappedBytes) {
            throw new IOException("the guest tried to overwrite its read-only image layers at byte " + offset);
        }
    }

    /** Blocks or unblocks flushes. They are blocked while an incoming migration is not yet committed. */
    public void holdFlushes(boolean on) {
        holdsFlushes = on;
    }

    /** Does one short step of encrypting a writable disk's files. Returns false if there was nothing to do. */
    public boolean encryptSome() throws IOException {

        return volume instanceof MachineDisk disk && disk.encryptSome();
    }

    public Volume volume() {
        return volume;
    }

    @Override
    public DiskContent content() {
        return content;
    }

    @Override
    public long sizeBytes() {
        return volume.sizeBytes();
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        try {
            requireOpen();
            volume.read(offset, address, length);
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public void write(long offset, long address, int length) throws IOException {
        requireWritable(offset);
        try {
            if (mirror == null) {
                volume.write(offset, address, length);
            } else {
                mirror.write(offset, address, length);
            }
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public void writeZeroes(long offset, long length) throws IOException {
        requireWritable(offset);
        try {
            if (mirror == null) {
                volume.zero(offset, length);
            } else {
                mirror.zero(offset, length);
            }
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public long extent(long offset, long length) throws IOException {
        boolean stale = mirror != null && !mirror.isOpen();
        return stale ? length : volume.extent(offset, length);
    }

    @Override
    public void flush() throws IOException {
        if (holdsFlushes) {
            throw new BackendWaitException(UNSETTLED, USUAL_NS, new IOException(UNSETTLED));
        }
        try {
            if (mirror == null) {
                volume.flush();
            } else {
                mirror.flush();
            }
        } catch (IOException e) {
            throw forDevice(e);
        }
    }

    @Override
    public void flushBeforeClose() throws IOException {
        try {
            flush();
        } catch (BackendWaitException e) {
            volume.flush();
        }
    }

    static IOException forDevice(IOException e) {
        if (e instanceof DiskFullException) {
            return new BackendFullException(e);
        }
        return e instanceof ChunksAwaitedException ? new BackendWaitException(AWAITS, USUAL_NS, e) : e;
    }

    @Override
    public void close() throws IOException {
        if (content != null) {
            content.cancelPrefetch();
        }
        try {
            if (mirror != null) {
                mirror.close();
            }
        } finally {
            volume.close();
        }
    }
}

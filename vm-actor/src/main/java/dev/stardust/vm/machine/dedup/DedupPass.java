package dev.stardust.vm.machine.dedup;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.chunk.volume.DedupBatch;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.Headroom;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.chunk.volume.OverlaySealer;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.storage.DiskTask;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;

/** Moves one batch of a disk's writes into this host's chunk store. */
final class DedupPass implements ChunkSink {
    /** Garbage collection and the other disks wait for a pass. */
    private static final long MAX_SECONDS = 30;

    private final ChunkNode chunks;
    private final long maxBytes;
    private final HostDisks disks;
    private final DiskTask task;
    private final Pace pace;
    private final BooleanSupplier enabled;
    private final File device;
    private final long leastFreeBytes;
    private final AtomicLong garbageBytes = new AtomicLong();

    DedupPass(ChunkNode chunks, HostDisks disks, DiskTask task, long bytesPerSecond, BooleanSupplier enabled) {
        this.enabled = enabled;
        this.chunks = chunks;
        this.disks = disks;
        this.task = task;
        pace = new Pace(bytesPerSecond);
        maxBytes = bytesPerSecond * MAX_SECONDS;
        device = chunks.store().mover().homePath().toFile();
        // On a full disk, a pass still needs a little space to release the chunks that a guest has discarded.
        long headroom = Headroom.of(device.getTotalSpace());
        leastFreeBytes = spareBytes() > 0 ? 2 * headroom : headroom / 2;
    }

    /** A batch is stored twice until it is committed, which must not make the host count as full. */
    private long spareBytes() {
        return Math.max(0, device.getUsableSpace() - 3 * Headroom.of(device.getTotalSpace())) / 2;
    }

    /** Returns whether a batch was found. */
    boolean run(DiskLayers files, DiskOwner owner, boolean discardsOnly) throws IOException {
        DedupBatch batch = task.step(() -> owner.select(discardsOnly ? 0 : Math.min(maxBytes, spareBytes())));
        if (batch.regions().isEmpty()) {
            return false;
        }
        WriterLease lease = chunks.store().lease();
        try (lease) {
            ChunkTier cluster = chunks.tier();
            Optional<OverlayFiles> previous = OverlayFiles.active(files);
            OverlaySealer.Result sealed = OverlaySealer.seal(files, batch, cluster, this);
            ChunkId root = ManifestStore.writeChanges(sealed.manifest(), sealed.previous(), this);
            sync();
            ManifestStore.writeChanges(
                    sealed.manifest(), sealed.previous(), cluster); // Every host reads it during garbage collection.
            cluster.sync();
            disks.publishOverlay(sealed.manifest(), root);
            OverlayFiles next = batch.overlay(files);
            try {
                task.step(() -> {
                    disks.linkOverlay(next, root);
                    return owner.commit(batch);
                });
            } finally {
                if (Files.exists(next.marker())) { // Also if the worker's response is late.
                    previous.ifPresent(disks::releaseOverlay);
                    garbageBytes.set(sealed.supersededBytes());
                }
            }
        }
        return true;
    }

    /** Returns whether the host has too little space for a pass to take any new data. */
    boolean lacksSpace() {
        return spareBytes() < 2 << 20;
    }

    /** Returns an estimate of the data that this pass left unreferenced, also after a failure. */
    long garbageBytes() {
        return garbageBytes.get();
    }

    @Override
    public synchronized int put(ChunkId id, ByteBuffer raw) throws IOException {
        if (!enabled.getAsBoolean()) {
            task.close();
        }
        task.check();
        if (device.getUsableSpace() < leastFreeBytes) {
            throw new DiskFullException(device.toPath());
        }
        pace.took(raw.remaining());
        int stored = chunks.store().put(id, raw);
        garbageBytes.addAndGet(stored);
        return stored;
    }

    @Override
    public void sync() throws IOException {
        chunks.store().sync();
    }
}

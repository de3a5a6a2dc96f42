package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.Tally;
import dev.stardust.chunk.registry.published.PackIndex.Slot;
import dev.stardust.chunk.s3.Transfers;
import dev.stardust.chunk.store.ChunkStore;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;

/** Copies the chunks of one published image into a chunk store, which verifies them. Thread safe. */
public final class Download {
    /** A smaller gap between two wanted chunks costs fewer bytes than the headers of another request. */
    private static final int MAX_GAP_BYTES = 512;

    private final Repository repository;
    private final PackIndex index;
    private final ChunkStore store;
    private final AtomicLong newChunks = new AtomicLong();
    private final AtomicLong storedBytes = new AtomicLong();
    private volatile boolean cancelled;

    /** The index entries whose content the site is known to have, or null for a trusted image. Guarded by itself. */
    private volatile BitSet supplied;

    /** Reads the image's index. */
    public Download(Repository repository, ImageManifest manifest, ChunkStore store) throws IOException {
        this.repository = repository;
        this.store = store;
        index = repository.index(manifest);
    }

    /**
     * Makes this download fetch chunks even if the cluster has them. Otherwise the publisher could put any chunk of the
     * cluster on the image's disk by naming its id.
     *
     * @param progress records the verified chunks. Pass it again to resume a download of the same manifest
     */
    public void distrust(BitSet progress) {
        supplied = progress;
    }

    /** Notes that the site has supplied a chunk, so that the cluster's copy may be used. */
    public void markSupplied(ChunkId id) {
        BitSet entries = supplied;
        int entry = entries == null ? -1 : index.position(id);
        if (entry >= 0) {
            synchronized (entries) {
                entries.set(entry);
            }
        }
    }

    /** Returns whether the image may use the cluster's copy of a chunk. */
    boolean mayReuse(ChunkId id) {
        BitSet entries = supplied;
        if (entries == null) {
            return true;
        }
        int entry = index.position(id);
        synchronized (entries) {
            return entry >= 0 && entries.get(entry);
        }
    }

    private boolean needs(ChunkId id) throws IOException {
        return !mayReuse(id) || !store.has(id);
    }

    /**
     * Lists the image's chunks, and stores its metadata. The metadata is downloaded even if the store has it, so that
     * an image cannot use a manifest that its site lacks.
     */
    public ImageChunks list(ChunkId disk, List<ChunkId> files, ChunkId prefetchList) throws IOException {
        PackReader reader = new PackReader();
        ImageChunks chunks = ImageChunks.list(disk, files, prefetchList, id -> {
            Slot slot = slot(id);
            return reader.read(slot, slot.end(), chunk -> {
                byte[] raw = ChunkCodec.decode(chunk);
                put(chunk);
                markSupplied(id);
                return raw;
            });
        });
        for (ChunkId id : chunks.all()) {
            slot(id);
        }
        return chunks;
    }

    private Slot slot(ChunkId id) throws DistributionException {
        return index.find(id)
                .orElseThrow(() -> new DistributionException("the image in " + repository
                        + " is incomplete, because its index lacks chunk " + id + ": push the image again"));
    }

    boolean offers(ChunkId id) {
        return index.find(id).isPresent();
    }

    /** Returns the chunks that must be downloaded. */
    public List<ChunkId> missing(Collection<ChunkId> ids) throws IOException {
        List<ChunkId> missing = new ArrayList<>();
        for (ChunkId id : ids) {
            if (needs(id)) {
                missing.add(id);
            }
        }
        return missing;
    }

    /** Returns the uncompressed size of these chunks. */
    public long rawBytes(Collection<ChunkId> ids) {
        return ids.stream()
                .flatMap(id -> index.find(id).stream())
                .mapToLong(Slot::rawLength)
                .sum();
    }

    /** Downloads the {@link #missing} chunks. After a failure, the store keeps the chunks that have arrived. */
    public void fetch(Collection<ChunkId> ids, Progress progress) throws IOException {
        Map<BlobRef, List<Slot>> byPack = new LinkedHashMap<>();
        long totalBytes = 0;
        for (ChunkId id : missing(ids)) {
            Slot slot = slot(id);
            byPack.computeIfAbsent(slot.pack(), pack -> new ArrayList<>()).add(slot);
            totalBytes += slot.storedLength();
        }
        Tally tally = new Tally(progress, totalBytes);
        Transfers.forEach(byPack.values(), slots -> fetchFromPack(slots, tally));
    }

    private void fetchFromPack(List<Slot> planned, Tally tally) throws IOException {
        List<Slot> slots = new ArrayList<>();
        for (Slot slot : planned) {
            // A guest or another pull may have requested the chunk in the meantime.
            if (!needs(slot.id())) {
                tally.add(slot.storedLength());
            } else {
                slots.add(slot);
            }
        }
        slots.sort(Comparator.comparingInt(Slot::offset));
        PackReader reader = new PackReader();
        int next = 0;
        int rangeEnd = 0;
        for (Slot slot : slots) {
            rangeEnd = Math.max(rangeEnd, slot.end());
            while (next < slots.size() && slots.get(next).offset() <= rangeEnd + MAX_GAP_BYTES) {
                rangeEnd = Math.max(rangeEnd, slots.get(next++).end());
            }
            reader.read(slot, rangeEnd, this::verifyAndPut);
            tally.add(slot.storedLength());
        }
    }

    private int verifyAndPut(StoredChunk chunk) throws CorruptChunkException {
        if (!mayReuse(chunk.id())) {
            ChunkCodec.verify(chunk); // The store does not verify a chunk that it has.
        }
        int added = put(chunk);
        markSupplied(chunk.id());
        return added;
    }

    private int put(StoredChunk chunk) throws CorruptChunkException {
        try {
            int added = store.put(chunk);
            newChunks.addAndGet(Integer.signum(added));
            storedBytes.addAndGet(added);
            return added;
        } catch (CorruptChunkException e) {
            throw e;
        } catch (IOException e) {
            throw new UncheckedIOException(e); // A failure of the store must not be retried as one of the site.
        }
    }

    private interface Verifier<T> {
        T accept(StoredChunk chunk) throws CorruptChunkException;
    }

    /** Keeps the last response, which usually has the next chunk too. */
    private final class PackReader {
        private BlobRef pack;
        private Site.Part part;

        <T> T read(Slot slot, int rangeEnd, Verifier<T> verifier) throws IOException {
            try {
                return repository.retrying(slot.pack().path(), () -> attempt(slot, rangeEnd, verifier));
            } catch (UncheckedIOException e) {
                throw e.getCause();
            }
        }

        private <T> T attempt(Slot slot, int rangeEnd, Verifier<T> verifier) throws IOException {
            if (!cancelled && !holds(slot)) {
                part = repository.range(slot.pack(), slot.offset(), rangeEnd - slot.offset());
                pack = slot.pack();
            }
            if (cancelled) {
                throw new DistributionException("the download from " + repository + " was cancelled");
            }
            ByteBuffer bytes = part.bytes().slice(slot.offset() - part.offset(), slot.storedLength());
            try {
                return verifier.accept(
                        new StoredChunk(slot.id(), slot.rawLength(), slot.storedLength() < slot.rawLength(), bytes));
            } catch (CorruptChunkException e) {
                pack = null;
                throw e;
            }
        }

        private boolean holds(Slot slot) {
            return slot.pack().equals(pack)
                    && part.offset() <= slot.offset()
                    && slot.end() <= part.offset() + part.bytes().limit();
        }
    }

    /** Makes all running and later fetches fail. */
    void cancel() {
        cancelled = true;
    }

    public long newChunks() {
        return newChunks.get();
    }

    public long storedBytes() {
        return storedBytes.get();
    }
}

package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.crypto.DataKey;
import dev.stardust.chunk.s3.BucketHealth.Activity;
import dev.stardust.chunk.s3.PackFormat.Location;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/** Reads chunks from packs with range requests. Neighbouring chunks share a request, and requests run in parallel. */
final class PackReader {
    private static final int CONCURRENT_READS = 6;
    private static final int MAX_RANGE_BYTES = 2 << 20;

    /** A gap of this size costs less than another request. */
    private static final int MAX_GAP_BYTES = 32 << 10;

    private static final int REFRESHES = 2;

    /** Receives chunks, on several threads. */
    @FunctionalInterface
    interface Receiver {
        /** Must verify the chunk, and throw {@link CorruptChunkException} if it does not match its id. */
        void accept(StoredChunk chunk) throws IOException;
    }

    private final PackRepository repository;
    private final Receiver receiver;
    private final Set<ChunkId> received = ConcurrentHashMap.newKeySet();
    private volatile String damage = "";

    PackReader(PackRepository repository, Receiver receiver) {
        this.repository = repository;
        this.receiver = receiver;
    }

    /** Like {@link #readAvailable}, but fails if a chunk is unavailable. */
    void readAll(Collection<ChunkId> ids) throws IOException {
        Set<ChunkId> missing = readAvailable(ids);
        if (!missing.isEmpty()) {
            throw new IOException("chunk " + missing.iterator().next() + " is missing from "
                    + repository.bucket().url());
        }
    }

    /**
     * Reads chunks, including those that other hosts have just uploaded or moved to other packs. Returns the chunks that
     * the repository does not have. Fails if a fault may be the reason.
     */
    Set<ChunkId> readAvailable(Collection<ChunkId> ids) throws IOException {
        Set<ChunkId> missing = read(ids);
        // A listing with several pages can miss both the old and the new pack of a chunk that is being moved.
        for (int i = 0; i < REFRESHES && !missing.isEmpty(); i++) {
            repository.refresh();
            missing = read(missing);
        }
        String problem = damage.isEmpty() ? repository.health().problem(Activity.INDEX) : damage;
        if (!missing.isEmpty() && !problem.isEmpty()) {
            throw new IOException("cannot read from " + repository.bucket().url() + ": " + problem);
        }
        return missing;
    }

    Set<ChunkId> read(Collection<ChunkId> ids) throws IOException {
        return read(ids, pack -> true);
    }

    /** Tries each known copy of the chunks in the allowed packs, and returns the chunks that were not read. */
    Set<ChunkId> read(Collection<ChunkId> ids, Predicate<String> allowed) throws IOException {
        Set<ChunkId> missing = new LinkedHashSet<>(ids);
        Set<Location> tried = new HashSet<>();
        while (true) {
            missing.removeIf(received::contains);
            List<Location> next = new ArrayList<>();
            for (ChunkId id : missing) {
                repository.index().locate(id).stream()
                        .filter(at -> allowed.test(at.pack()) && !tried.contains(at))
                        .findFirst()
                        .ifPresent(next::add);
            }
            if (next.isEmpty()) {
                return missing;
            }
            tried.addAll(next);
            try (Transfers reads = new Transfers(repository.threads(), CONCURRENT_READS)) {
                for (List<Location> range : coalesce(next)) {
                    reads.start(() -> readRange(range));
                }
                reads.await();
            }
            repository.health().report(Activity.VERIFY, damage);
        }
    }

    private static List<List<Location>> coalesce(List<Location> locations) {
        locations.sort(Comparator.comparing(Location::pack).thenComparingInt(Location::offset));
        List<List<Location>> ranges = new ArrayList<>();
        int first = 0;
        for (int i = 1; i <= locations.size(); i++) {
            if (i == locations.size()
                    || !locations.get(i).pack().equals(locations.get(first).pack())
                    || locations.get(i).offset() - locations.get(i - 1).end() > MAX_GAP_BYTES
                    || locations.get(i).end() - locations.get(first).offset() > MAX_RANGE_BYTES) {
                ranges.add(locations.subList(first, i));
                first = i;
            }
        }
        return ranges;
    }

    private void readRange(List<Location> range) throws IOException {
        String pack = range.get(0).pack();
        int start = range.get(0).offset();
        byte[] bytes;
        try {
            bytes = repository
                    .read(pack, start, range.get(range.size() - 1).end() - start)
                    .orElse(null);
        } catch (UnreadableObjectException e) {
            damage = e.getMessage();
            return;
        }
        if (bytes == null) {
            return;
        }
        Optional<DataKey> key = PackFormat.recordKey(pack, repository.key());
        for (Location at : range) {
            try {
                if (at.end() - start > bytes.length) {
                    throw new CorruptChunkException("the pack is truncated");
                }
                receiver.accept(
                        PackFormat.readRecord(at.id(), ByteBuffer.wrap(bytes, at.offset() - start, at.length()), key));
                received.add(at.id());
                repository.index().setDamaged(at, false);
            } catch (CorruptChunkException e) {
                damage = "the server returned wrong bytes for pack " + pack;
                repository.index().setDamaged(at, true);
            }
        }
    }
}

package dev.stardust.chunk.store;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.StoredChunk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.LongPredicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Moves a store's chunks between its directories, and deletes those that a remote tier holds, while they are read. A
 * move copies the chunk, syncs the copy and verifies it on the device. It then switches the index and the readers to the
 * copy, and frees the original last. A crash may leave two copies, of which the next move keeps one. Thread safe; must
 * not be in use when the store closes.
 */
public final class ChunkMover {
    private final ChunkStore store;
    private final RecordLookup lookup;
    private final ChunkIndex index;
    private final SegmentLedger ledger;
    private final SegmentLog segments;
    private final Lock noReaders;

    /** Excludes other moves and garbage collection. It is fair, so that a long series of moves delays neither. */
    private final Lock moving = new ReentrantLock(true);

    private final List<Consumer<Set<ChunkId>>> walks = new CopyOnWriteArrayList<>();
    private final AtomicReference<IOException> readFailure = new AtomicReference<>();

    /** Receives chunks in batches. */
    @FunctionalInterface
    public interface Visitor {
        void visit(List<ChunkId> ids) throws IOException;
    }

    /** Redirects the readers that use recorded locations, before the old records are freed. */
    @FunctionalInterface
    public interface Readers {
        void redirect(Set<ChunkId> moved) throws IOException;
    }

    ChunkMover(ChunkStore store, RecordLookup lookup, ChunkIndex index, SegmentLedger ledger, Lock noReaders) {
        this.store = store;
        this.lookup = lookup;
        this.index = index;
        this.ledger = ledger;
        this.segments = ledger.segments();
        this.noReaders = noReaders;
    }

    /** Returns the 64 bits of an id that the store keeps in memory. */
    public static long fingerprint(ChunkId id) {
        return ChunkIndex.fingerprint(id);
    }

    /** Returns the directory that receives new chunks. */
    public SegmentDirectory home() {
        return segments.home();
    }

    /** Returns the path of {@link #home}, whose file system must have space for new chunks. */
    public Path homePath() {
        return home().path(store.directory());
    }

    /** Sets the directory that receives new chunks. Call it before the first write. */
    public void setHome(SegmentDirectory directory) throws IOException {
        if (directory != SegmentDirectory.MAIN && segments.active(SegmentDirectory.MAIN) == null) {
            segments.roll(SegmentDirectory.MAIN); // Its header keeps the store's id if the other devices are lost.
        }
        segments.setHome(directory);
    }

    public long storedBytes(SegmentDirectory directory) {
        return ledger.storedBytes(number -> SegmentDirectory.of(number) == directory);
    }

    /** Returns the numbers of a directory's segments, oldest first. */
    public List<Integer> segments(SegmentDirectory directory) {
        return segments.numbers().stream()
                .filter(number -> SegmentDirectory.of(number) == directory)
                .toList();
    }

    /** Returns the numbers of the segments to which unencrypted data was written. */
    public List<Integer> plainSegments() {
        return plainFiles().map(SegmentFile::number).toList();
    }

    long plainBytes() {
        return plainFiles().mapToLong(SegmentFile::end).sum();
    }

    private Stream<SegmentFile> plainFiles() {
        return segments.numbers().stream()
                .map(segments::file)
                .filter(file -> file != null && !file.isEncrypted() && file.end() > SegmentFormat.HEADER_BYTES);
    }

    /** Returns the directory of a chunk according to the index alone, without disk access. */
    public Optional<SegmentDirectory> directoryOf(ChunkId id) {
        long place = index.find(id, 0);
        return place == 0 ? Optional.empty() : Optional.of(SegmentDirectory.of(ChunkIndex.segment(place)));
    }

    /** Visits every chunk that stays in the store. A chunk that moves meanwhile may be visited twice. */
    public void forEachChunk(Visitor visitor) throws IOException {
        Set<ChunkId> moved = ConcurrentHashMap.newKeySet();
        Consumer<Set<ChunkId>> walk = moved::addAll;
        locked(() -> walks.add(walk));
        try {
            for (int segment : store.segmentNumbers()) {
                visitor.visit(store.chunksIn(segment));
            }
        } finally {
            walks.remove(walk);
        }
        if (!moved.isEmpty()) {
            visitor.visit(List.copyOf(moved));
        }
    }

    /** Returns whether a chunk is still at a recorded location, without disk access. If so, it counts as referenced. */
    public boolean keepIfAt(ChunkId id, int segment, int offset) {
        return index.touch(fingerprint(id), ChunkIndex.place(segment, offset));
    }

    /** Throws the last error of a record that was skipped because its device could not read it, once. */
    public void checkReads() throws IOException {
        IOException failure = readFailure.getAndSet(null);
        if (failure != null) {
            throw failure;
        }
    }

    /** Returns the fingerprints of a segment's chunks. */
    public long[] fingerprints(int segment) throws IOException {
        SegmentIndex records = store.records(segment);
        return IntStream.range(0, records.count())
                .mapToLong(records::fingerprint)
                .toArray();
    }

    /** Returns a segment's chunks with matching fingerprints. Only their headers are read. */
    public List<ChunkId> select(int segment, LongPredicate fingerprint) throws IOException {
        return locked(() -> {
            SegmentIndex records = store.records(segment);
            List<ChunkId> ids = new ArrayList<>();
            for (int i = 0; i < records.count(); i++) {
                if (fingerprint.test(records.fingerprint(i))) {
                    try {
                        ledger.idAt(segment, records.offset(i)).ifPresent(ids::add);
                    } catch (IOException e) {
                        readFailure.set(e);
                    }
                }
            }
            return ids;
        });
    }

    /**
     * Moves chunks to a directory, encrypted if the store is. Skips missing chunks, and quarantines damaged ones.
     */
    public void move(Collection<ChunkId> ids, SegmentDirectory target, Readers readers) throws IOException {
        locked(() -> {
            Map<ChunkId, Long> copies = new LinkedHashMap<>();
            try {
                for (ChunkId id : new LinkedHashSet<>(ids)) {
                    copy(id, target).ifPresent(place -> copies.put(id, place));
                }
                verify(copies);
            } catch (IOException e) {
                try {
                    free(copies.values());
                } catch (IOException also) {
                    e.addSuppressed(also);
                }
                throw e;
            }
            replace(copies.keySet(), copies, readers);
            return null;
        });
    }

    /** Deletes chunks that are not pinned. */
    public void evict(Collection<ChunkId> ids, Readers readers) throws IOException {
        locked(() -> {
            replace(ids.stream().filter(id -> !store.pinned(id)).collect(Collectors.toSet()), Map.of(), readers);
            return null;
        });
    }

    /** Deletes a segment from which all chunks have moved. Does nothing if one remains. */
    public void removeIfUnused(int segment) throws IOException {
        locked(() -> {
            if (store.has(segment) && ledger.isActive(segment) && isUnused(segment)) {
                ledger.roll(SegmentDirectory.of(segment));
            }
            if (store.has(segment) && !ledger.isActive(segment) && isUnused(segment)) {
                store.removeSegment(segment, store.records(segment));
            }
            return null;
        });
    }

    /** Also drops the index entries without a record, which a crash during a move can leave. */
    private boolean isUnused(int segment) throws IOException {
        SegmentIndex records = store.records(segment);
        for (int i = 0; i < records.count(); i++) {
            long place = ChunkIndex.place(segment, records.offset(i));
            if (index.contains(records.fingerprint(i), place)
                    && ledger.idAt(segment, records.offset(i)).isPresent()) {
                return false;
            }
            index.remove(records.fingerprint(i), place);
        }
        return true;
    }

    private OptionalLong copy(ChunkId id, SegmentDirectory target) throws IOException {
        for (long place : places(id)) {
            int segment = ChunkIndex.segment(place);
            StoredChunk chunk;
            try {
                chunk = RecordReader.local()
                        .chunk(segments.file(segment).file(), ChunkIndex.offset(place), id, segments.keys(), segment);
                ChunkCodec.verify(chunk);

            } catch (CorruptChunkException e) {
                lookup.quarantine(segment, ChunkIndex.offset(place), fingerprint(id));
                continue;
            } catch (IOException e) {
                readFailure.set(e); // The error may be temporary, so the record stays.
                continue;
            }
            return OptionalLong.of(ledger.appendCopy(target, chunk));
        }
        return OptionalLong.empty();
    }

    private void verify(Map<ChunkId, Long> copies) throws IOException {
        Scrubber scrubber = store.scrubber(new Pace(0));
        var bySegment =
                copies.keySet().stream().collect(Collectors.groupingBy(id -> ChunkIndex.segment(copies.get(id))));
        for (Map.Entry<Integer, List<ChunkId>> segment : bySegment.entrySet()) {
            ledger.syncSegment(segment.getKey());
            Path file = SegmentFile.path(store.directory(), segment.getKey());
            try (DiskReader disk = DiskReader.open(file)) {
                for (ChunkId id : segment.getValue()) {
                    String damage =
                            scrubber.check(disk, segment.getKey(), ChunkIndex.offset(copies.get(id)), fingerprint(id));
                    if (damage != null) {
                        throw new IOException("a chunk that was just written to " + file + " is damaged (" + damage
                                + "): check that device");
                    }
                }
            }
        }
    }

    /** Replaces all records of the chunks with their copies, or with nothing. */
    private void replace(Set<ChunkId> ids, Map<ChunkId, Long> copies, Readers readers) throws IOException {
        if (ids.isEmpty()) {
            return;
        }
        Map<Long, ChunkId> old = new HashMap<>();
        for (ChunkId id : ids) {
            places(id).forEach(place -> old.put(place, id));
        }
        noReaders.lock();
        try {
            copies.forEach((id, place) -> index.add(fingerprint(id), place));
            old.forEach((place, id) -> index.remove(fingerprint(id), place));
        } finally {
            noReaders.unlock();
        }
        walks.forEach(walk -> walk.accept(copies.keySet()));
        readers.redirect(ids);
        free(old.keySet());
    }

    private void free(Collection<Long> places) throws IOException {

        for (Map.Entry<Integer, List<Long>> segment : places.stream()
                .collect(Collectors.groupingBy(ChunkIndex::segment))
                .entrySet()) {
            SegmentIndex records = store.records(segment.getKey());
            BitSet dead = new BitSet();
            segment.getValue().stream()
                    .mapToInt(place -> records.find(ChunkIndex.offset(place)))
                    .filter(i -> i >= 0)
                    .forEach(dead::set);
            new HolePuncher(store, index, ledger).free(segment.getKey(), records, dead);
        }
    }

    private List<Long> places(ChunkId id) throws IOException {
        List<Long> places = new ArrayList<>();
        for (int nth = 0; ; nth++) {
            long place = index.find(id, nth);
            if (place == 0) {
                return places;
            }
            if (ledger.idAt(ChunkIndex.segment(place), ChunkIndex.offset(place)).equals(Optional.of(id))) {
                places.add(place);
            }
        }
    }

    /** Work that excludes moves and garbage collection. */
    @FunctionalInterface
    interface Step<T> {
        T run() throws IOException;
    }

    <T> T locked(Step<T> step) throws IOException {
        moving.lock();
        try {
            store.requireOpen();
            return step.run();
        } finally {
            moving.unlock();
        }
    }
}

package dev.stardust.chaos.simulation.mirror;

import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.vm.storage.mirror.core.CopyRecord;
import dev.stardust.vm.worker.mirror.MirrorDisk;
import dev.stardust.vm.worker.mirror.RegionLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.BitSet;
import java.util.Random;
import java.util.stream.IntStream;

/** A copy on a disk with a volatile cache. Each piece holds the number of the write that produced it. */
final class SimulatedCopy implements MirrorDisk {
    static final RegionLayout LAYOUT = new RegionLayout(64, 8);
    static final int PIECES = 45;

    /** The content of a piece whose chunk is missing. */
    private static final long LOST = Long.MIN_VALUE;

    /** The content of a piece that was never written. */
    private static final long ORIGIN = -1;

    final long[] cached = new long[PIECES];
    final long[] durable = new long[PIECES];
    CopyRecord record;
    boolean hasOrigin;
    boolean full;

    /** Whether a write may have failed halfway. The copies then differ until the next flush. */
    boolean wasFull;

    boolean failsNextSync;

    /** Whether the host's kernel has reported a lost write, so that the copy no longer counts. */
    boolean damaged;

    private final Random random;
    private final MirrorFlaw flaw;
    private final BitSet unsynced = new BitSet();
    private BitSet dirty = new BitSet();
    private BitSet durableDirty = new BitSet();

    SimulatedCopy(CopyRecord record, Random random, MirrorFlaw flaw) {
        this.record = record;
        this.random = random;
        this.flaw = flaw;
        Arrays.fill(cached, ORIGIN);
        Arrays.fill(durable, ORIGIN);
    }

    static byte[] bytesOf(long... pieces) {
        ByteBuffer bytes = ByteBuffer.allocate(pieces.length * LAYOUT.pieceBytes());
        for (int i = 0; i < pieces.length; i++) {
            bytes.putLong(i * LAYOUT.pieceBytes(), pieces[i]);
        }
        return bytes.array();
    }

    /** Returns what a piece reads as without the help of another host. */
    long visible(long value) {
        return value == ORIGIN && !hasOrigin ? LOST : value;
    }

    void losePower() {
        unsynced.stream().filter(piece -> random.nextBoolean()).forEach(piece -> durable[piece] = cached[piece]);
        unsynced.clear();
        System.arraycopy(durable, 0, cached, 0, PIECES);
        dirty = durableDirty;
    }

    @Override
    public RegionLayout layout() {
        return LAYOUT;
    }

    @Override
    public long sizeBytes() {
        return (long) PIECES * LAYOUT.pieceBytes();
    }

    @Override
    public String origin() {
        return "origin";
    }

    @Override
    public BitSet writtenRegions() {
        BitSet written = new BitSet();
        IntStream.range(0, PIECES)
                .filter(piece -> cached[piece] != ORIGIN)
                .forEach(piece -> written.set(piece / LAYOUT.piecesPerRegion()));
        return written;
    }

    private static int piece(long offset) {
        return (int) (offset / LAYOUT.pieceBytes());
    }

    @Override
    public byte[] read(long offset, int length) {
        return bytesOf(Arrays.copyOfRange(cached, piece(offset), piece(offset + length)));
    }

    @Override
    public byte[] digests(int region) {
        int first = region * LAYOUT.piecesPerRegion();
        int count = Math.min(LAYOUT.piecesPerRegion(), PIECES - first);
        ByteBuffer digests = ByteBuffer.allocate(count * RegionLayout.DIGEST_BYTES);
        for (int i = 0; i < count; i++) {
            digests.putLong(i * RegionLayout.DIGEST_BYTES, cached[first + i]);
        }
        return digests.array();
    }

    @Override
    public void write(long offset, byte[] data) throws IOException {
        for (int at = 0; at < data.length; at += LAYOUT.pieceBytes()) {
            put(piece(offset + at), ByteBuffer.wrap(data).getLong(at));
        }
    }

    /** A full disk may accept the start of a write. */
    private void put(int piece, long value) throws IOException {
        if (full && random.nextBoolean()) {
            throw new DiskFullException(Path.of(record.id()));
        }
        cached[piece] = value;
        unsynced.set(piece);
    }

    @Override
    public void repair(long offset, byte[] data) throws IOException {
        write(offset, data);
    }

    @Override
    public void zero(long offset, long length) throws IOException {
        write(offset, new byte[(int) length]);
    }

    /** As on Linux, a failed sync drops the writes from the disk but not from the cache, and the next one succeeds. */
    @Override
    public void sync() throws IOException {
        if (failsNextSync && !unsynced.isEmpty()) {
            failsNextSync = false;
            unsynced.clear();
            if (flaw != MirrorFlaw.IGNORED_SYNC_FAILURE) {
                damaged = true;
                throw new IOException("the simulated sync has failed");
            }
        }
        unsynced.stream().forEach(piece -> durable[piece] = cached[piece]);
        unsynced.clear();
    }

    @Override
    public void markFailed() {
        record = record.failed();
    }

    @Override
    public BitSet loadDirty() {
        return (BitSet) dirty.clone();
    }

    @Override
    public void storeDirty(BitSet regions) {
        dirty = (BitSet) regions.clone();
        if (flaw != MirrorFlaw.VOLATILE_DIRTY_REGIONS) {
            durableDirty = dirty;
        }
    }
}

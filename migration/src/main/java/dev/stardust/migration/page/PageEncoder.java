package dev.stardust.migration.page;

import static dev.stardust.migration.page.PageFrameFlyweight.ENTRY_LENGTH;
import static dev.stardust.migration.page.PageFrameFlyweight.HEADER_LENGTH;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_BASE;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_BLOCK;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_BLOCK_AS_PAGE;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_DATA;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_HOLE;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_REVERT;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_SAME_AS;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_XOR;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_ZERO;

import com.github.luben.zstd.ZstdCompressCtx;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.PageHasher;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.agrona.BitUtil;
import org.agrona.BufferUtil;
import org.agrona.DirectBuffer;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Encodes dirty memory pages and disk blocks into frames on a migration's source, and omits data that the target
 * already has. It allocates nothing per page. Not thread-safe.
 *
 * <p>The guest may write to a page during encoding, so the page is copied once and only the copy is used. The caller
 * must fetch and clear the dirty bitmap first, so that such a page is dirty again in the next round.
 */
public final class PageEncoder implements AutoCloseable {
    private static final int ENTRIES_PER_FRAME = 256;

    /**
     * A frame is sent once it refers to this many pages, however short it is, so that the target copies them while the
     * next are hashed.
     */
    private static final int NAMED_PER_FRAME = 512;

    private static final int MOST_GONE_SHARE = 16;
    private static final int SKIPPED_LOOKUP_DIVISOR = 256;

    /** The smallest allowed frame size limit. */
    public static final int MIN_FRAME_BYTES = HEADER_LENGTH + ENTRIES_PER_FRAME * ENTRY_LENGTH + 2 * Pages.SIZE;

    /** The largest useful frame size: 64 pages. */
    public static final int MAX_FRAME_BYTES =
            HEADER_LENGTH + ENTRIES_PER_FRAME * ENTRY_LENGTH + PageFrameFlyweight.MAX_DATA_PAGES * Pages.SIZE;

    private static final ByteOrder LE = ByteOrder.LITTLE_ENDIAN;

    private final PageRange memory;
    private final PageRange base;
    private final PageCompression compression;
    private final FrameSink sink;
    private final TargetPages target;

    private final int slots;
    private final PageFrameFlyweight frame;
    private final ByteBuffer staging;
    private final long stagingAddress;
    private final ByteBuffer hashes;
    private final long hashesAddress;
    private PageScanner scanner;

    /** The {@link LinePacking#copy} masks of the pages in {@code staging}. */
    private final long[] masks;

    /** Null unless the compression is ZSTD. */
    private final FrameCompressor zstd;

    private final ZstdCompressCtx zstdContext;

    /** Null unless the target accepts differences. */
    private PageDifferences differences;

    private BooleanSupplier wantsDifferences = () -> false;
    private boolean refersToPages;
    private boolean firstRound = true;

    private PageHasher hasher;
    private KnownPages known;
    /**
     * The number of pages still to send without a lookup in {@link #known}. The first lookup takes longer than sending
     * them.
     */
    private int lookupsToSkip;

    /** The number of pages in {@code staging}. */
    private int staged;

    private int entries;
    private int named;
    private int lastKind;
    private int lastDisk;
    private int lastNext;
    private int lastNextSource;
    private long sequence;
    private long stateBytes;
    private final AtomicLong taken = new AtomicLong();

    private long scanned;
    private long sent;
    private long zero;
    private long zeroTold;
    private long baseEqual;
    private long baseTold;
    private long same;
    private long unchanged;
    private long blocks;
    private long wireBytes;

    /**
     * Creates an encoder for a target whose memory starts as zeros or as the base.
     *
     * @param memory the guest's RAM
     * @param base a separate mapping of the base that both sides have, as large as {@code memory}; or null
     * @param maxFrameBytes the frame size limit; at least {@link #MIN_FRAME_BYTES}
     */
    public PageEncoder(
            PageRange memory,
            PageRange base,
            PageHasher hasher,
            PageCompression compression,
            int maxFrameBytes,
            FrameSink sink) {
        if (base != null && base.pages() != memory.pages()) {
            throw new IllegalArgumentException(
                    "the base has " + base.pages() + " pages, but the memory has " + memory.pages());
        }
        if (maxFrameBytes < MIN_FRAME_BYTES) {
            throw new IllegalArgumentException(
                    "the frame size limit of " + maxFrameBytes + " bytes is below the minimum of " + MIN_FRAME_BYTES);
        }
        this.memory = memory;
        this.base = base;
        this.hasher = hasher;
        this.compression = compression;
        this.sink = sink;
        this.target = new TargetPages(memory.pages(), base != null);
        this.slots = Math.min(
                PageFrameFlyweight.MAX_DATA_PAGES,
                (maxFrameBytes - HEADER_LENGTH - ENTRIES_PER_FRAME * ENTRY_LENGTH) / Pages.SIZE);
        this.frame = new PageFrameFlyweight(PageFrameFlyweight.MAX_LENGTH);
        this.staging = BufferUtil.allocateDirectAligned(slots * Pages.SIZE, Pages.SIZE);
        this.stagingAddress = BufferUtil.address(staging);
        this.hashes = BufferUtil.allocateDirectAligned(PageHasher.HASH_BYTES, BitUtil.CACHE_LINE_LENGTH);
        this.hashesAddress = BufferUtil.address(hashes);
        this.scanner = new PageScanner(memory, base, hasher, 0, new ScannedPages());
        this.masks = new long[slots];
        this.zstd = compression == PageCompression.ZSTD ? new FrameCompressor(MAX_FRAME_BYTES) : null;
        this.zstdContext = zstd == null ? null : FrameCompressor.newContext();
    }

    /** Loads the native code that encoding and compressing pages needs. */
    public static void loadLibraries() {
        try (MappedMemory pages = MappedMemory.anonymous(2 * Pages.SIZE)) {
            KeyedHasher.random().hash(pages.address(), 1, pages.address() + Pages.SIZE);
        }
        FrameCompressor.newContext().close();
    }

    /** Copies and hashes pages on this many other threads. Call it before any page is encoded. */
    public void scanOn(int threads) {
        scanner.close();
        scanner = new PageScanner(memory, base, hasher, threads, new ScannedPages());
    }

    /**
     * Encodes the pages whose bit is set.
     *
     * @param dirty a private copy of the dirty bitmap, with one bit per page
     */
    public void pages(DirtyBitmap dirty) {
        if (dirty.pages() != memory.pages()) {
            throw new IllegalArgumentException(
                    "the dirty bitmap has " + dirty.pages() + " pages, but the memory has " + memory.pages());
        }
        for (long number = dirty.nextSet(0); number >= 0; number = dirty.nextSet(number + 1)) {
            page((int) number);
        }
        endPages();
    }

    /** Reads and encodes the pages that {@link #page} has only noted so far. */
    public void endPages() {
        scanner.finish();
    }

    /** Clears the bits of the pages that the target has. The guest must be paused. */
    public void removeUnchanged(DirtyBitmap pages) {
        scanner.finish();
        for (long next = pages.nextSet(0); next >= 0; next = pages.nextSet(next + 1)) {
            int number = (int) next;
            long page = memory.page(number);
            hasher.hash(page, 1, hashesAddress);
            if (target.holds(number, hashesAddress)
                    || (target.isZero(number) && Pages.isZero(page))
                    || (base != null && target.isBase(number) && Pages.equal(page, base.page(number)))) {
                pages.clear(number);
            }
        }
    }

    /** Returns an upper bound of the memory in which an encoder tracks a guest with this many pages. */
    public static long memoryBytes(long pages) {
        return TargetPages.memoryBytes(pages) + PageDifferences.memoryBytes(pages) + KnownPages.memoryBytes(pages);
    }

    /** Adds pages that the target already has. From now on they are sent by reference. */
    public void targetKnows(KnownPages pages) {
        known = pages;
    }

    /**
     * Like {@link #targetKnows(KnownPages)}, for an index built by another hasher, which replaces this encoder's
     * hasher.
     */
    public void targetKnows(KnownPages pages, PageHasher theirs) {
        known = pages;
        hasher = theirs;
        scanner.use(theirs);
    }

    /**
     * Assumes that the target's memory starts as the single file of an index, if that is worthwhile. Pages that have
     * not changed then cost nothing. Call before anything is encoded; does not apply with a base. The target must be
     * told before the first frame.
     *
     * @param theirs the hasher that built the index; it replaces this encoder's hasher
     * @param touched the pages that may be non-zero; the file's pages are added
     * @return whether the encoder now makes that assumption
     */
    public boolean targetBeginsAs(KnownPages file, PageHasher theirs, DirtyBitmap touched) {
        DirtyBitmap held = base != null || sequence > 0 || file.mayBeTruncated(memory.pages())
                ? null
                : file.ofOneFile(memory.pages()).orElse(null);
        if (held == null) {
            return false;
        }
        // Pages that the guest no longer has would need clearing, which allocates memory on both hosts.
        touched.orInto(held);
        long gone = held.cardinality() - touched.cardinality();
        if (gone > file.entries() / MOST_GONE_SHARE) {
            return false;
        }
        held.orInto(touched);
        scanned -= gone; // They were counted as untouched.
        zero -= gone;
        targetKnows(file, theirs);
        lookupsToSkip = file.entries() / SKIPPED_LOOKUP_DIVISOR;
        for (int entry = 0; entry < file.entries(); entry++) {
            target.setHeld(file.page(entry), file.at(entry));
        }
        return true;
    }

    /** Sends a changed page as a difference, where that is smaller, whenever {@code wanted} holds. Call it at most once. */
    public void sendDifferences(BooleanSupplier wanted) {
        differences = new PageDifferences(target, base, memory.pages());
        wantsDifferences = wanted;
    }

    /** Sends a disk block as a reference if a page that was sent has the same content. Blocks in the guest's page cache have such a page. */
    public void sendBlocksAsPages() {
        refersToPages = true;
    }

    /** Counts pages that still have their initial content on both sides, and so need no entry. */
    public void untouched(long pages) {
        scanned += pages;
        if (base == null) {
            zero += pages;
        } else {
            baseEqual += pages;
        }
    }

    /** Returns the number of pages and blocks processed in all rounds. Thread-safe. */
    public long taken() {
        return taken.get();
    }

    /** Counts a page or a block as processed, without encoding it. */
    public void skip() {
        countTaken();
    }

    private void countTaken() {
        taken.lazySet(taken.get() + 1);
    }

    /** Encodes one page. See {@link #endPages}. */
    public void page(int number) {
        scanned++;
        scanner.add(number);
    }

    /**
     * Encodes one 4 KiB block of a disk.
     *
     * @param disk number of the disk, from 0 to 255
     * @param address native address of the block's bytes, which are copied
     */
    public void block(int disk, long block, long address) {
        if (disk < 0 || disk > 255 || block < 0 || block >= 1L << 31) {
            throw new IllegalArgumentException("block " + block + " of disk " + disk + " is out of range");
        }
        scanner.finish();
        long copy = stagingAddress + (long) staged * Pages.SIZE;
        long mask = LinePacking.copy(address, copy);
        countTaken();
        blocks++;
        int page = refersToPages && mask != 0 ? findOnTarget(copy) : -1;
        if (page >= 0) {
            entry(KIND_BLOCK_AS_PAGE, disk, (int) block, page);
        } else {
            masks[staged++] = mask;
            entry(KIND_BLOCK, disk, (int) block, 0);
        }
        flushIfFull();
    }

    private int findOnTarget(long content) {
        hasher.hash(content, 1, hashesAddress);
        return target.find(hashesAddress);
    }

    /** Encodes blocks of zeros. Only for a target that starts the disk from the source's chunks. */
    public void hole(int disk, long first, int count) {
        scanner.finish();
        frame.putEntry(entries++, KIND_HOLE, disk, (int) first, count, 0);
        lastKind = KIND_HOLE;
        taken.lazySet(taken.get() + count);
        flushIfFull();
    }

    /** Makes the target drop its own version of a block. Only for a target that has sent the block's hash. */
    public void revert(int disk, long block) {
        scanner.finish();
        entry(KIND_REVERT, disk, (int) block, 0);
        flushIfFull();
    }

    /** Sends the buffered blocks without ending the round. */
    public void flushBlocks() {
        scanner.finish();
        flush();
    }

    /** Sends the paused machine's device state. */
    public void state(byte[] state) {
        scanner.finish();
        flush();
        int piece = slots * Pages.SIZE - PageFrameFlyweight.STATE_PREFIX_LENGTH;
        for (int offset = 0; offset < state.length; offset += piece) {
            int length = Math.min(piece, state.length - offset);
            frame.buffer().putInt(HEADER_LENGTH, offset, LE);
            frame.buffer().putInt(HEADER_LENGTH + 4, state.length, LE);
            frame.buffer().putBytes(HEADER_LENGTH + PageFrameFlyweight.STATE_PREFIX_LENGTH, state, offset, length);
            int data = PageFrameFlyweight.STATE_PREFIX_LENGTH + length;
            send(frame.seal(PageFrameFlyweight.TYPE_STATE, 0, sequence, 0, data, data));
        }
        stateBytes += state.length;
    }

    /** Sends the buffered pages and the end of the round, and resets the counters. */
    public RoundCounts endRound(int round, boolean last) {
        scanner.finish();
        flush();
        UnsafeBuffer buffer = frame.buffer();
        buffer.putInt(HEADER_LENGTH, round, LE);
        buffer.putInt(HEADER_LENGTH + 4, last ? 1 : 0, LE);
        buffer.putLong(HEADER_LENGTH + 8, sent, LE);
        buffer.putLong(HEADER_LENGTH + 16, zeroTold, LE);
        buffer.putLong(HEADER_LENGTH + 24, baseTold, LE);
        buffer.putLong(HEADER_LENGTH + 32, same, LE);
        buffer.putLong(HEADER_LENGTH + 40, blocks, LE);
        buffer.putLong(HEADER_LENGTH + 48, stateBytes, LE);
        int data = PageFrameFlyweight.ROUND_END_LENGTH;
        send(frame.seal(PageFrameFlyweight.TYPE_ROUND_END, 0, sequence, 0, data, data));
        RoundCounts counts = new RoundCounts(scanned, sent, zero, baseEqual, same, unchanged, blocks, wireBytes);
        firstRound = false;
        scanned = 0;
        sent = 0;
        zero = 0;
        zeroTold = 0;
        baseEqual = 0;
        baseTold = 0;
        same = 0;
        unchanged = 0;
        blocks = 0;
        wireBytes = 0;
        return counts;
    }

    /** Gives each page an entry, unless the target has it already. */
    private final class ScannedPages implements PageScanner.Listener {
        @Override
        public void zero(int number) {
            countTaken();
            zero++;
            if (!target.isZero(number)) {
                target.setZero(number);
                zeroTold++;
                entry(KIND_ZERO, 0, number, 0);
                flushIfFull();
            }
        }

        @Override
        public void asInBase(int number) {
            countTaken();
            baseEqual++;
            if (!target.isBase(number)) {
                target.setBase(number);
                baseTold++;
                entry(KIND_BASE, 0, number, 0);
                flushIfFull();
            }
        }

        @Override
        public void data(int number, long copy, long mask, long hash) {
            countTaken();
            if (target.holds(number, hash)) {
                unchanged++;
                return;
            }
            boolean compares = wantsDifferences.getAsBoolean();
            long before = compares ? differences.onTarget(number) : 0;
            int source = target.find(hash);
            target.setHash(number, hash);
            int there = source >= 0 ? -1 : findKnown(hash);
            if (source >= 0) {
                same++;
                entry(KIND_SAME_AS, 0, number, source);
            } else if (there >= 0) {
                same++;
                entry(KIND_SAME_AS, known.file(there), number, known.page(there));
            } else {
                Pages.copy(copy, stagingAddress + (long) staged * Pages.SIZE);
                masks[staged] = mask;
                entry(compares && toDifference(staged, number, hash, before) ? KIND_XOR : KIND_DATA, 0, number, 0);
                staged++;
                sent++;
            }
            flushIfFull();
        }
    }

    /**
     * Replaces a staged page with its difference to {@code before}, unless that is 0. A difference that saves less than
     * half is not used, because it compresses worse than the page.
     */
    private boolean toDifference(int slot, int number, long hash, long before) {
        long page = stagingAddress + (long) slot * Pages.SIZE;
        long mask = before == 0 ? -1L : differences.compute(page, before);
        if (!firstRound) {
            differences.remember(number, page, hash); // Most pages of the first round never change.
        }
        if (2 * Long.bitCount(mask) > Long.bitCount(masks[slot])) {
            return false;
        }
        differences.copyDifference(page);
        masks[slot] = mask;
        return true;
    }

    private int findKnown(long hash) {
        if (lookupsToSkip > 0) {
            lookupsToSkip--;
            return -1;
        }
        return known == null ? -1 : known.find(hash);
    }

    /** Leaves space for one more entry and one more page. */
    private void flushIfFull() {
        if (staged == slots || named >= NAMED_PER_FRAME || entries == ENTRIES_PER_FRAME) {
            flush();
        }
    }

    private void entry(int kind, int disk, int first, int source) {
        boolean follows = entries > 0
                && kind == lastKind
                && disk == lastDisk
                && first == lastNext
                && (!PageFrameFlyweight.hasSource(kind) || source == lastNextSource);
        if (follows) {
            frame.growEntry(entries - 1);
        } else {
            frame.putEntry(entries++, kind, disk, first, 1, source);
        }
        named++;
        lastKind = kind;
        lastDisk = disk;
        lastNext = first + 1;
        lastNextSource = source + 1;
    }

    /** Sends the pending entries and their data. */
    private void flush() {
        if (entries == 0) {
            return;
        }
        int flags = 0;
        int length = staged * Pages.SIZE;
        long inFrame = frame.address() + frame.dataOffset(entries);
        if (compression != PageCompression.NONE && packedLength() < length - length / 8) {
            flags = PageFrameFlyweight.FLAG_LINES;
            length = pack(inFrame);
        } else {
            UnsafeApi.copyMemory(stagingAddress, inFrame, length);
        }
        int frameLength = frame.seal(PageFrameFlyweight.TYPE_PAGES, flags, sequence, entries, length, length);
        if (zstd == null) {
            send(frameLength);
        } else {
            zstd.load(frame.buffer(), 0, frameLength);
            zstd.compress(zstdContext);
            zstd.sendTo(this::send);
        }
        entries = 0;
        named = 0;
        staged = 0;
    }

    private int packedLength() {
        int length = 0;
        for (int i = 0; i < staged; i++) {
            length += LinePacking.length(masks[i]);
        }
        return length;
    }

    private int pack(long to) {
        int length = 0;
        for (int i = 0; i < staged; i++) {
            length += LinePacking.pack(stagingAddress + (long) i * Pages.SIZE, masks[i], to + length);
        }
        return length;
    }

    private void send(int length) {
        send(frame.buffer(), 0, length);
    }

    private void send(DirectBuffer buffer, int offset, int length) {
        sequence++;
        wireBytes += length;
        sink.accept(buffer, offset, length);
    }

    @Override
    public void close() {
        scanner.close();
        target.close();
        if (differences != null) {
            differences.close();
        }
        if (zstd != null) {
            zstdContext.close();
        }
    }
}

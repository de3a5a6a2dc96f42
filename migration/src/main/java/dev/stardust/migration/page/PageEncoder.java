package dev.stardust.migration.page;

import static dev.stardust.migration.page.PageFrameFlyweight.ENTRY_LENGTH;
import static dev.stardust.migration.page.PageFrameFlyweight.HEADER_LENGTH;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_BASE;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_BLOCK;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_DATA;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_SAME_AS;
import static dev.stardust.migration.page.PageFrameFlyweight.KIND_ZERO;

import com.github.luben.zstd.Zstd;
import com.github.luben.zstd.ZstdCompressCtx;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.PageHasher;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.concurrent.atomic.AtomicLong;
import org.agrona.BitUtil;
import org.agrona.BufferUtil;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * The source's end of a page stream: turns dirty pages and disk blocks into frames, sending as little as the target
 * needs. One thread uses it; per page it allocates nothing.
 *
 * <p>The guest may write a page while it is encoded. The page is copied once and everything is decided on the copy; the
 * caller must have fetched and cleared the dirty bitmap before, so that such a page is dirty again in the next round.
 */
public final class PageEncoder implements AutoCloseable {
    private static final int ENTRIES_PER_FRAME = 256;

    /** A frame goes once it names so many pages, however short it is: the target copies them while the next are hashed. */
    private static final int NAMED_PER_FRAME = 512;

    private static final int MOST_GONE_SHARE = 16;
    private static final int UNLOOKED_SHARE = 256;

    /** Frames shorter than this are always possible. */
    public static final int MIN_FRAME_BYTES = HEADER_LENGTH + ENTRIES_PER_FRAME * ENTRY_LENGTH + 2 * Pages.SIZE;

    /** No frame need be longer: 64 pages. */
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
    private final ByteBuffer packed;
    private final long packedAddress;
    private final ByteBuffer hashes;
    private final long hashesAddress;
    private final int[] stagedNumbers;

    /** Of the pages in {@code staging}, as {@link LinePacking#copy} gives them. */
    private final long[] masks;

    private final ZstdCompressCtx zstd;

    private PageHasher hasher;
    private KnownPages known;
    /** So many more pages are sent without a look into {@link #known}, whose first takes longer than they do. */
    private int unlooked;

    /** Pages in {@code staging} that have their entry. */
    private int decided;

    /** Pages in {@code staging}. */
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
     * Makes an encoder for a target whose memory starts as zero, or as the base.
     *
     * @param memory the guest's RAM
     * @param base the base that both sides hold, mapped a second time, of as many pages as {@code memory}; or null
     * @param maxFrameBytes no frame is longer; from {@link #MIN_FRAME_BYTES} on
     */
    public PageEncoder(
            PageRange memory,
            PageRange base,
            PageHasher hasher,
            PageCompression compression,
            int maxFrameBytes,
            FrameSink sink) {
        if (base != null && base.pages() != memory.pages()) {
            throw new IllegalArgumentException("base of " + base.pages() + " pages for a memory of " + memory.pages());
        }
        if (maxFrameBytes < MIN_FRAME_BYTES) {
            throw new IllegalArgumentException(
                    "frames of " + maxFrameBytes + " bytes are too short, need " + MIN_FRAME_BYTES);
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
        this.packed = ByteBuffer.allocateDirect(slots * (Pages.SIZE + 8));
        this.packedAddress = BufferUtil.address(packed);
        this.hashes = BufferUtil.allocateDirectAligned(slots * PageHasher.HASH_BYTES, BitUtil.CACHE_LINE_LENGTH);
        this.hashesAddress = BufferUtil.address(hashes);
        this.stagedNumbers = new int[slots];
        this.masks = new long[slots];
        this.zstd = compression == PageCompression.ZSTD ? new ZstdCompressCtx().setLevel(1) : null;
    }

    /**
     * Encodes the pages whose bit is set.
     *
     * @param dirty a snapshot of its own, with as many bits as there are pages
     */
    public void pages(DirtyBitmap dirty) {
        if (dirty.pages() != memory.pages()) {
            throw new IllegalArgumentException(
                    "bitmap of " + dirty.pages() + " pages for a memory of " + memory.pages());
        }
        for (long number = dirty.nextSet(0); number >= 0; number = dirty.nextSet(number + 1)) {
            page((int) number);
        }
        // Else what is told of a page in the next call could overtake its copy of now.
        decide();
    }

    /** The target has these besides: from now on they are named instead of sent. */
    public void targetKnows(KnownPages pages) {
        known = pages;
    }

    /** The same of an index that was made by another hasher, which takes the place of this one's. */
    public void targetKnows(KnownPages pages, PageHasher theirs) {
        known = pages;
        hasher = theirs;
    }

    /**
     * Takes it that the target's memory begins as the one file of an index, if that pays: its pages cost nothing where they still are.
     * Before anything is encoded, and never with a base; the target must hear of it before the first frame.
     *
     * @param theirs has made the index, and takes the place of this one's hasher
     * @param touched pages that may be other than zero; those of the file are added
     * @return whether it does
     */
    public boolean targetBeginsAs(KnownPages file, PageHasher theirs, DirtyBitmap touched) {
        // The index of a larger memory may be cut short.
        DirtyBitmap held = base != null || sequence > 0 || memory.pages() > KnownPages.MOST
                ? null
                : file.ofOneFile(memory.pages()).orElse(null);
        if (held == null) {
            return false;
        }
        // What the guest does not have any more would be cleared, and take memory on both hosts.
        touched.orInto(held);
        long gone = held.cardinality() - touched.cardinality();
        if (gone > file.entries() / MOST_GONE_SHARE) {
            return false;
        }
        held.orInto(touched);
        scanned -= gone; // They were counted as untouched.
        zero -= gone;
        targetKnows(file, theirs);
        unlooked = file.entries() / UNLOOKED_SHARE;
        for (int entry = 0; entry < file.entries(); entry++) {
            target.setHeld(file.page(entry), file.at(entry));
        }
        return true;
    }

    /** Counts pages that are as both sides' memory started: nothing is to be told of them. */
    public void untouched(long pages) {
        scanned += pages;
        if (base == null) {
            zero += pages;
        } else {
            baseEqual += pages;
        }
    }

    /** How many pages and blocks it has been given in all rounds. For any thread. */
    public long taken() {
        return taken.get();
    }

    private void countTaken() {
        taken.lazySet(taken.get() + 1);
    }

    private void page(int number) {
        countTaken();
        scanned++;
        long copy = stagingAddress + (long) staged * Pages.SIZE;
        long mask = LinePacking.copy(memory.page(number), copy);
        if (mask == 0) {
            zero++;
            if (!target.isZero(number)) {
                target.setZero(number);
                zeroTold++;
                tell(KIND_ZERO, number);
            }
        } else if (base != null && Pages.equal(copy, base.page(number))) {
            baseEqual++;
            if (!target.isBase(number)) {
                target.setBase(number);
                baseTold++;
                tell(KIND_BASE, number);
            }
        } else {
            stagedNumbers[staged] = number;
            masks[staged++] = mask;
            if (staged == slots) {
                decide();
            }
        }
    }

    /**
     * Encodes one 4 KiB block of a disk.
     *
     * @param disk number of the disk, from 0 to 255
     * @param address native address of the block's bytes, which are copied
     */
    public void block(int disk, long block, long address) {
        if (disk < 0 || disk > 255 || block < 0 || block >= 1L << 31) {
            throw new IllegalArgumentException("block " + block + " of disk " + disk);
        }
        decide();
        long copy = stagingAddress + (long) staged * Pages.SIZE;
        masks[staged++] = LinePacking.copy(address, copy);
        decided++;
        countTaken();
        blocks++;
        entry(KIND_BLOCK, disk, (int) block, 0);
        if (decided == slots || entriesRunOut()) {
            flush();
        }
    }

    /** Sends the paused machine's device state. */
    public void state(byte[] state) {
        decide();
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

    /** Sends what is held back and the round's end, and starts counting anew. */
    public RoundCounts endRound(int round, boolean last) {
        decide();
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

    /** Hashes the staged pages that have no entry yet, drops those that need no bytes and closes the gaps. */
    private void decide() {
        int fresh = staged - decided;
        if (fresh == 0) {
            return;
        }
        hasher.hash(stagingAddress + (long) decided * Pages.SIZE, fresh, hashesAddress);
        int kept = decided;
        for (int i = 0; i < fresh; i++) {
            int slot = decided + i;
            int number = stagedNumbers[slot];
            long hash = hashesAddress + (long) i * PageHasher.HASH_BYTES;
            if (target.holds(number, hash)) {
                unchanged++;
                continue;
            }
            int source = target.find(hash);
            target.setHash(number, hash);
            if (source >= 0) {
                same++;
                entry(KIND_SAME_AS, 0, number, source);
                continue;
            }
            int there = findKnown(hash);
            if (there >= 0) {
                same++;
                entry(KIND_SAME_AS, known.file(there), number, known.page(there));
                continue;
            }
            if (kept != slot) {
                Pages.copy(stagingAddress + (long) slot * Pages.SIZE, stagingAddress + (long) kept * Pages.SIZE);
                masks[kept] = masks[slot];
            }
            kept++;
            sent++;
            entry(KIND_DATA, 0, number, 0);
        }
        decided = kept;
        staged = kept;
        // What is left free is too little for a good batch of hashes.
        if (decided > slots / 2 || named >= NAMED_PER_FRAME || entriesRunOut()) {
            flush();
        }
    }

    private int findKnown(long hash) {
        if (unlooked > 0) {
            unlooked--;
            return -1;
        }
        return known == null ? -1 : known.find(hash);
    }

    /** Entries of pages that need no bytes may overtake those of staged pages: the target's state is kept in order. */
    private void tell(int kind, int number) {
        entry(kind, 0, number, 0);
        if (entriesRunOut()) {
            decide();
            flush();
        }
    }

    /** Whether a batch of staged pages might find no room for its entries if one more came before it. */
    private boolean entriesRunOut() {
        return entries >= ENTRIES_PER_FRAME - slots;
    }

    private void entry(int kind, int disk, int first, int source) {
        boolean follows = entries > 0
                && kind == lastKind
                && disk == lastDisk
                && first == lastNext
                && (kind != KIND_SAME_AS || source == lastNextSource);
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

    /** Sends the entries there are, with the bytes of all decided pages; no page may be undecided then. */
    private void flush() {
        if (entries == 0) {
            return;
        }
        int flags = 0;
        int length = decided * Pages.SIZE;
        int offset = frame.dataOffset(entries);
        long inFrame = frame.address() + offset;
        ByteBuffer from = staging;
        long fromAddress = stagingAddress;
        if (compression != PageCompression.NONE && pays(packedLength(), length)) {
            flags |= PageFrameFlyweight.FLAG_LINES;
            from = packed;
            fromAddress = zstd == null ? inFrame : packedAddress;
            length = pack(fromAddress);
        }
        int rawLength = length;
        if (zstd != null && length > 0) {
            int compressed = zstd.compressDirectByteBuffer(
                    frame.bytes(), offset, (int) Zstd.compressBound(length), from, 0, length);
            if (pays(compressed, length)) {
                flags |= PageFrameFlyweight.FLAG_ZSTD;
                length = compressed;
            }
        }
        if ((flags & PageFrameFlyweight.FLAG_ZSTD) == 0 && fromAddress != inFrame) {
            UnsafeApi.copyMemory(fromAddress, inFrame, length);
        }
        send(frame.seal(PageFrameFlyweight.TYPE_PAGES, flags, sequence, entries, length, rawLength));
        entries = 0;
        named = 0;
        decided = 0;
        staged = 0;
    }

    private static boolean pays(int smaller, int length) {
        return smaller < length - length / 8;
    }

    private int packedLength() {
        int length = 0;
        for (int i = 0; i < decided; i++) {
            length += LinePacking.length(masks[i]);
        }
        return length;
    }

    private int pack(long to) {
        int length = 0;
        for (int i = 0; i < decided; i++) {
            length += LinePacking.pack(stagingAddress + (long) i * Pages.SIZE, masks[i], to + length);
        }
        return length;
    }

    private void send(int length) {
        sequence++;
        wireBytes += length;
        sink.accept(frame.buffer(), 0, length);
    }

    @Override
    public void close() {
        target.close();
        if (zstd != null) {
            zstd.close();
        }
    }
}

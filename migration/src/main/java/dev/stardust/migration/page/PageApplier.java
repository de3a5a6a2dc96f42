package dev.stardust.migration.page;

import static dev.stardust.migration.page.PageFrameFlyweight.FLAG_LINES;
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

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.agrona.BufferUtil;
import org.agrona.DirectBuffer;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Decodes a migration's page stream on the target, and writes it to the guest's memory and disks. Each frame is
 * validated completely before any of it is applied. Not thread-safe.
 *
 * <p>The memory must start as zeros or as the base, whichever the encoder assumes.
 */
public final class PageApplier implements AutoCloseable {
    /** The maximum size of the device state: 16 MiB. */
    public static final int MAX_STATE_BYTES = 16 << 20;

    private static final ByteOrder LE = ByteOrder.LITTLE_ENDIAN;
    private static final byte[] NO_STATE = new byte[0];

    private final PageRange memory;
    private final PageRange base;
    /** The sources for SAME_AS entries: the memory itself, then the files of {@link KnownPages}. */
    private final List<PageRange> sources = new ArrayList<>();

    private final long[] diskBlocks;
    private final PageStreamTarget disks;

    private final Queue<ReceivedFrame> pending = new ArrayDeque<>();
    private final Queue<ReceivedFrame> free = new ArrayDeque<>();
    private final ByteBuffer unpacked =
            BufferUtil.allocateDirectAligned(PageFrameFlyweight.MAX_DATA_PAGES * Pages.SIZE, Pages.SIZE);
    private final long unpackedAddress = BufferUtil.address(unpacked);

    private final long[] received = new long[KIND_HOLE + 1];

    /** The frame that is being applied. */
    private PageFrameFlyweight frame;

    private Lane helpers;
    private int maxPending;
    private long sequence;
    private int file = -1;
    private DirtyBitmap.RunConsumer written = (first, count) -> {};
    private int round;
    private boolean complete;
    private byte[] state = NO_STATE;
    private int stateLength;
    private boolean broken;

    /**
     * Creates an applier.
     *
     * @param base a separate mapping of the base; if null, BASE entries are rejected
     * @param diskBlocks the size of each disk in 4 KiB blocks
     */
    public PageApplier(PageRange memory, PageRange base, long[] diskBlocks, PageStreamTarget disks) {
        if (base != null && base.pages() != memory.pages()) {
            throw new IllegalArgumentException(
                    "the base has " + base.pages() + " pages, but the memory has " + memory.pages());
        }
        this.memory = memory;
        sources.add(memory);
        this.base = base;
        this.diskBlocks = diskBlocks.clone();
        this.disks = disks;
    }

    /**
     * Writes pages to the memory's backing file instead of the mapping. That costs a third as much as faulting new
     * pages in, but leaves them unmapped.
     *
     * @param fd the backing file; -1 for none
     */
    public void writesTo(int fd) {
        file = fd;
    }

    /**
     * Decompresses frames on this many other threads. A frame of pages is then applied at the latest with the next frame of
     * another type.
     */
    public void decompressOn(int threads) {
        helpers = threads == 0 ? null : Background.shared().lane("decompress", threads);
        maxPending = 2 * threads;
    }

    /** Sets a listener for each run of pages that is written through the mapping. */
    public void tells(DirtyBitmap.RunConsumer listener) {
        written = listener;
    }

    /** Adds the next file of the {@link KnownPages} index that the source may have received. */
    public void knows(PageRange file) {
        sources.add(file);
    }

    /** Returns the number of completed rounds. */
    public int rounds() {
        return round;
    }

    /** Whether the final round is complete, so that memory, disks and device state match the source's. */
    public boolean isComplete() {
        return complete;
    }

    /** Returns the device state, which is complete once {@link #isComplete} is true. */
    public byte[] state() {
        return state.clone();
    }

    /**
     * Applies the stream's next frame.
     *
     * @throws PageFrameException if the frame is corrupt, out of order or invalid; none of it was applied, and all
     *     later frames are rejected
     */
    public void apply(DirectBuffer source, int offset, int length) {
        if (broken || complete) {
            throw new PageFrameException("received a page frame after the end of the stream");
        }
        broken = true;
        ReceivedFrame next = free.isEmpty() ? new ReceivedFrame() : free.remove();
        pending.add(next);
        next.load(source, offset, length, sequence++);
        boolean pages = next.frame.type() == PageFrameFlyweight.TYPE_PAGES;
        if (pages && helpers != null && next.isCompressed()) {
            next.inflateOn(helpers);
        }
        while (!pending.isEmpty()
                && (!pages || pending.size() > maxPending || !pending.peek().isBusy())) {
            apply(pending.peek());
            free.add(pending.remove());
        }
        broken = false;
    }

    private void apply(ReceivedFrame next) {
        frame = next.frame;
        switch (frame.type()) {
            case PageFrameFlyweight.TYPE_PAGES -> applyPages(next);
            case PageFrameFlyweight.TYPE_ROUND_END -> applyRoundEnd();
            case PageFrameFlyweight.TYPE_STATE -> applyState();
            default -> throw new PageFrameException("page frame has unknown type " + frame.type());
        }
    }

    private void applyPages(ReceivedFrame next) {
        int pieces = checkEntries();
        long data = next.data();
        int length = frame.rawLength();
        boolean lines = (frame.flags() & FLAG_LINES) != 0;
        checkPieces(data, length, pieces, lines);
        for (int i = 0; i < frame.entries(); i++) {
            int first = (int) frame.first(i);
            int run = (int) frame.run(i);
            int kind = frame.kind(i);
            received[kind == KIND_XOR ? KIND_DATA : kind == KIND_BLOCK_AS_PAGE ? KIND_BLOCK : kind] += run;
            switch (kind) {
                case KIND_REVERT -> disks.revert(frame.disk(i), first, run);
                case KIND_HOLE -> disks.hole(frame.disk(i), first, run);
                case KIND_ZERO -> clear(first, run);
                case KIND_BASE -> put(base.page(first), first, run);
                case KIND_SAME_AS -> copy(frame.disk(i), (int) frame.source(i), first, run);
                case KIND_BLOCK_AS_PAGE -> {
                    for (int n = 0; n < run; n++) {
                        disks.block(frame.disk(i), first + n, memory.page((int) frame.source(i) + n));
                    }
                }
                case KIND_DATA, KIND_XOR -> {
                    if (kind == KIND_DATA && !lines) {
                        put(data, first, run);
                        data += (long) run * Pages.SIZE;
                        continue;
                    }
                    for (int n = 0; n < run; n++) {
                        long page = unpackedAddress + (long) n * Pages.SIZE;
                        data += unpack(data, lines, page);
                        if (kind == KIND_XOR) {
                            PageDifferences.xor(memory.page(first + n), page);
                        }
                    }
                    put(unpackedAddress, first, run);
                }
                default -> {
                    for (int n = 0; n < run; n++) {
                        data += unpack(data, lines, unpackedAddress);
                        disks.block(frame.disk(i), first + n, unpackedAddress);
                    }
                }
            }
        }
    }

    private void clear(int first, int run) {
        for (int number = first; number < first + run; number++) {
            // Check first: reading a zero page is cheaper than allocating a private one.
            if (!Pages.isZero(memory.page(number))) {
                Pages.clear(memory.page(number));
                written.accept(number, 1);
            }
        }
    }

    private void copy(int source, int from, int first, int run) {
        if (source != 0) {
            put(sources.get(source).page(from), first, run);
        } else if (from != first) {
            // One by one, since a page may be copied from the one before it.
            for (int n = 0; n < run; n++) {
                put(memory.page(from + n), first + n, 1);
            }
        }
    }

    private void put(long from, int first, int run) {
        long bytes = (long) run * Pages.SIZE;
        if (file < 0) {
            UnsafeApi.copyMemory(from, memory.page(first), bytes);
            written.accept(first, run);
            return;
        }
        long done = 0;
        while (done < bytes) {
            done += Libc.check(
                    Libc.C.pwrite(file, from + done, bytes - done, (long) first * Pages.SIZE + done),
                    "writing the guest's memory");
        }
    }

    private static int unpack(long from, boolean lines, long to) {
        if (lines) {
            LinePacking.unpack(from, to);
            return LinePacking.packedLength(from, Integer.MAX_VALUE);
        }
        Pages.copy(from, to);
        return Pages.SIZE;
    }

    /** Validates all entries and returns the number of data pages that they consume. */
    private int checkEntries() {
        long pieces = 0;
        for (int i = 0; i < frame.entries(); i++) {
            int kind = frame.kind(i);
            long first = frame.first(i);
            long run = frame.run(i);
            long source = frame.source(i);
            if (kind < KIND_DATA || kind > KIND_BLOCK_AS_PAGE || run == 0 || !frame.reservedIsZero(i)) {
                throw new PageFrameException("page frame entry " + i + " is empty or has unknown kind " + kind);
            }
            if (kind == KIND_BLOCK || kind == KIND_BLOCK_AS_PAGE || kind == KIND_REVERT || kind == KIND_HOLE) {
                int disk = frame.disk(i);
                if (disk >= diskBlocks.length || first + run > diskBlocks[disk]) {
                    throw new PageFrameException(
                            "page frame entry " + i + ": blocks " + first + "+" + run + " outside of disk " + disk);
                }
            } else if (first + run > memory.pages() || frame.disk(i) >= (kind == KIND_SAME_AS ? sources.size() : 1)) {
                throw new PageFrameException(
                        "page frame entry " + i + ": pages " + first + "+" + run + " outside of memory");
            }
            PageRange from = kind == KIND_SAME_AS ? sources.get(frame.disk(i)) : memory;
            if (PageFrameFlyweight.hasSource(kind) ? source + run > from.pages() : source != 0) {
                throw new PageFrameException("page frame entry " + i + ": invalid source pages " + source + "+" + run);
            }
            if (kind == KIND_BASE && base == null) {
                throw new PageFrameException("page frame entry " + i + " refers to a base, but this VM has none");
            }
            if (kind == KIND_DATA || kind == KIND_XOR || kind == KIND_BLOCK) {
                pieces += run;
            }
        }
        if (pieces > PageFrameFlyweight.MAX_DATA_PAGES) {
            throw new PageFrameException("page frame has too many pages of data: " + pieces);
        }
        return (int) pieces;
    }

    private static void checkPieces(long data, int length, int pieces, boolean lines) {
        int used = 0;
        for (int i = 0; i < pieces; i++) {
            int piece = lines ? LinePacking.packedLength(data + used, length - used) : Pages.SIZE;
            if (piece < 0 || piece > length - used) {
                throw new PageFrameException("page frame data is truncated in page " + i);
            }
            used += piece;
        }
        if (used != length) {
            throw new PageFrameException("page frame has " + (length - used) + " bytes of excess data");
        }
    }

    private void applyRoundEnd() {
        UnsafeBuffer buffer = frame.buffer();
        int last =
                frame.dataLength() == PageFrameFlyweight.ROUND_END_LENGTH ? buffer.getInt(HEADER_LENGTH + 4, LE) : -1;
        if (last != 0 && last != 1) {
            throw new PageFrameException("malformed end-of-round frame");
        }
        if (buffer.getInt(HEADER_LENGTH, LE) != round + 1) {
            throw new PageFrameException("received the end of round " + buffer.getInt(HEADER_LENGTH, LE)
                    + " instead of round " + (round + 1));
        }
        for (int kind = KIND_DATA; kind <= KIND_BLOCK; kind++) {
            if (buffer.getLong(HEADER_LENGTH + 8 * kind, LE) != received[kind]) {
                throw new PageFrameException("page counts of round " + (round + 1) + " do not match: received "
                        + received[kind] + " of kind " + kind + ", but the source sent "
                        + buffer.getLong(HEADER_LENGTH + 8 * kind, LE));
            }
            received[kind] = 0;
        }
        if (buffer.getLong(HEADER_LENGTH + 48, LE) != stateLength || (last == 1 && stateLength != state.length)) {
            throw new PageFrameException("the device state is incomplete");
        }
        round++;
        complete = last == 1;
    }

    private void applyState() {
        int length = frame.dataLength() - PageFrameFlyweight.STATE_PREFIX_LENGTH;
        UnsafeBuffer buffer = frame.buffer();
        if (length <= 0 || buffer.getInt(HEADER_LENGTH, LE) != stateLength) {
            throw new PageFrameException("received a piece of the device state out of order");
        }
        int total = buffer.getInt(HEADER_LENGTH + 4, LE);
        if (stateLength == 0) {
            if (total <= 0 || total > MAX_STATE_BYTES) {
                throw new PageFrameException("invalid device state size: " + total + " bytes");
            }
            state = new byte[total];
        }
        if (total != state.length || length > total - stateLength) {
            throw new PageFrameException("the device state does not match its declared size");
        }
        buffer.getBytes(HEADER_LENGTH + PageFrameFlyweight.STATE_PREFIX_LENGTH, state, stateLength, length);
        stateLength += length;
    }

    @Override
    public void close() {
        pending.forEach(ReceivedFrame::close);
        free.forEach(ReceivedFrame::close);
    }
}

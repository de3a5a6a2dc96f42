package dev.stardust.migration.page;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.PageHasher;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.vm.platform.RunsIn;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.agrona.BufferUtil;
import org.agrona.UnsafeApi;

/**
 * A hash index of the memory pages that a migration's target already has in files. The target writes it, and the source
 * looks pages up in it to avoid sending them.
 *
 * <p>Each entry holds 16 bytes of the page's hash, the file number (from 1) and the page number in that file. The
 * numbers are 32-bit little-endian. The source does not trust an index, but only sends its numbers back to the target
 * that wrote them.
 */
@RunsIn(BOTH)
public final class KnownPages implements AutoCloseable {
    /** The number of entries that any index may have, which covers 4 GiB. That of a larger guest may have more. */
    public static final int MOST = 1 << 20;

    /** The maximum number of files in an index. */
    public static final int MOST_FILES = 255;

    private static final int HASH_BYTES = 16;
    private static final int ENTRY_BYTES = HASH_BYTES + 2 * Integer.BYTES;

    /** Covers 1 TiB. */
    private static final int MAX_ENTRIES = 1 << 28;

    private static final int BATCH = 64;

    /** The number of slots probed for a hash. A page that finds no free slot is not indexed, and so is sent in full. */
    private static final int WAYS = 16;

    private final MappedMemory index;
    private final int entries;

    /** The hash table, which holds entry numbers plus one. It is filled on the first lookup, which may never happen. */
    private final MappedMemory places;

    private final int mask;
    private boolean placed;

    private KnownPages(MappedMemory index, int entries) {
        this.index = index;
        this.entries = entries;
        mask = 4 * Integer.highestOneBit(entries) - 1;
        places = MappedMemory.anonymous((mask + 1L) * Integer.BYTES);
    }

    private void placeAll() {
        placed = true;
        for (int entry = 0; entry < entries; entry++) {
            long place = place(at(entry));
            if (place != 0) {
                UnsafeApi.putInt(place, entry + 1);
            }
        }
    }

    /** Opens an index that {@link #write} created. */
    public static KnownPages open(Path file) throws IOException {
        long bytes = Files.size(file);
        if (bytes == 0 || bytes > (long) MAX_ENTRIES * ENTRY_BYTES || bytes % ENTRY_BYTES != 0) {
            throw new IOException("invalid page index: its size is " + bytes + " bytes");
        }
        int fd = Libc.open(file.toString(), OpenFlags.READ_ONLY);
        try {
            return new KnownPages(MappedMemory.readOnly(fd, bytes), (int) (bytes / ENTRY_BYTES));
        } finally {
            Libc.C.close(fd);
        }
    }

    private static int maxEntries(long guestPages) {
        return (int) Math.min(MAX_ENTRIES, Math.max(MOST, guestPages + 1));
    }

    /** Returns the size limit of the index for a guest with this many pages. */
    public static long maxBytes(long guestPages) {
        return (long) maxEntries(guestPages) * ENTRY_BYTES;
    }

    /** Returns the most memory that the lookups need. The index itself is a mapped file. */
    static long memoryBytes(long guestPages) {
        return 4L * Integer.BYTES * maxEntries(guestPages);
    }

    /** Whether pages may be missing. */
    boolean mayBeTruncated(long guestPages) {
        return entries >= maxEntries(guestPages);
    }

    /** Writes the index of these files, with at most {@link #MOST} entries, and returns their number. */
    public static int write(List<Path> files, PageHasher hasher, Path index) throws IOException {
        return write(files, 0, hasher, index);
    }

    /** The same for a guest with this many pages, all of which the index can hold. */
    public static int write(List<Path> files, long guestPages, PageHasher hasher, Path index) throws IOException {
        int entries = 0;
        try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(index))) {
            for (int i = 0; i < Math.min(files.size(), MOST_FILES); i++) {
                entries += write(files.get(i), i + 1, hasher, maxEntries(guestPages) - entries, out);
            }
        }
        return entries;
    }

    private static int write(Path file, int number, PageHasher hasher, int most, OutputStream out) throws IOException {
        long bytes = Files.size(file) / Pages.SIZE * Pages.SIZE;
        if (bytes == 0) {
            return 0;
        }
        ByteBuffer hashes = BufferUtil.allocateDirectAligned(BATCH * PageHasher.HASH_BYTES, Long.BYTES);
        ByteBuffer entries = ByteBuffer.allocate(BATCH * ENTRY_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        DirtyBitmap data = DirtyBitmap.forBytes(bytes);
        int written = 0;
        int fd = Libc.open(file.toString(), OpenFlags.READ_ONLY);
        // Read instead of mapped: if a worker truncated a mapped file, SIGBUS would kill this process.
        try (MappedMemory batch = MappedMemory.anonymous((long) BATCH * Pages.SIZE)) {
            TouchedPages.ofFile(fd, bytes, data);
            long page = data.nextSet(0);
            while (page >= 0 && written < most) {
                int count = 1;
                while (count < Math.min(BATCH, most - written)
                        && page + count < data.pages()
                        && data.get(page + count)) {
                    count++;
                }
                long length = (long) count * Pages.SIZE;
                if (Libc.C.pread(fd, batch.address(), length, page * Pages.SIZE) != length) {
                    throw new IOException("cannot read " + file);
                }
                hasher.hash(batch.address(), count, BufferUtil.address(hashes));
                for (int i = 0; i < count; i++) {
                    long hash = BufferUtil.address(hashes) + (long) i * PageHasher.HASH_BYTES;
                    entries.putLong(UnsafeApi.getLong(hash))
                            .putLong(UnsafeApi.getLong(hash + Long.BYTES))
                            .putInt(number)
                            .putInt((int) page + i);
                }
                out.write(entries.array(), 0, entries.position());
                entries.clear();
                written += count;
                page = data.nextSet(page + count);
            }
        } finally {
            Libc.C.close(fd);
            Reference.reachabilityFence(hashes);
        }
        return written;
    }

    /** Returns the entry for the hash at that address, or -1. */
    int find(long hash) {
        if (!placed) {
            placeAll();
        }
        long place = place(hash);
        int entry = place == 0 ? -1 : UnsafeApi.getInt(place) - 1;
        return entry >= 0 && file(entry) >= 1 && file(entry) <= MOST_FILES ? entry : -1;
    }

    int file(int entry) {
        return UnsafeApi.getInt(at(entry) + HASH_BYTES);
    }

    int page(int entry) {
        return UnsafeApi.getInt(at(entry) + HASH_BYTES + Integer.BYTES);
    }

    int entries() {
        return entries;
    }

    /** Returns the indexed pages, if the index covers a single file of at most {@code pages} pages. */
    Optional<DirtyBitmap> ofOneFile(int pages) {
        DirtyBitmap named = new DirtyBitmap(pages);
        for (int entry = 0, count; entry < entries; entry += count) {
            count = run(entry);
            if (file(entry) != 1 || page(entry) < 0 || (long) page(entry) + count > pages) {
                return Optional.empty();
            }
            named.setRange(page(entry), count);
        }
        return Optional.of(named);
    }

    /** Returns the number of entries from {@code first} on that refer to consecutive pages of one file. */
    private int run(int first) {
        int count = 1;
        while (first + count < entries
                && file(first + count) == file(first)
                && page(first + count) == page(first) + count) {
            count++;
        }
        return count;
    }

    /** Returns the address of the slot that holds this hash or is free for it; 0 if there is none. */
    private long place(long hash) {
        long high = UnsafeApi.getLong(hash);
        long low = UnsafeApi.getLong(hash + Long.BYTES);
        for (int way = 0; way < WAYS; way++) {
            long place = places.address() + (long) (((int) low + way) & mask) * Integer.BYTES;
            int entry = UnsafeApi.getInt(place) - 1;
            if (entry < 0
                    || (UnsafeApi.getLong(at(entry)) == high && UnsafeApi.getLong(at(entry) + Long.BYTES) == low)) {
                return place;
            }
        }
        return 0;
    }

    /** Returns the address of an entry, which starts with its hash. */
    long at(int entry) {
        return index.address() + (long) entry * ENTRY_BYTES;
    }

    @Override
    public void close() {
        places.close();
        index.close();
    }
}

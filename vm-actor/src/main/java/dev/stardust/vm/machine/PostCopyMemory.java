package dev.stardust.vm.machine;

import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.lazy.LazyFile;
import dev.stardust.chunk.volume.lazy.PieceMarks;
import dev.stardust.chunk.volume.lazy.WantedPieces;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.LazyRam;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.BitSet;

/**
 * The RAM of a VM that migrates here by post-copy: a lazily loaded file in the VM's directory. The worker writes the
 * pages that arrive before the pause, and lists the others. The node then fetches those, while the guest runs. Once the
 * file is complete, it is like that of a VM that has woken. Not thread-safe.
 */
public final class PostCopyMemory implements AutoCloseable {
    private final Path directory;
    private final NativeFile data;
    private final PieceMarks marks;
    private final WantedPieces wanted;
    private final int pages;
    private final int piecePages;

    /** Null until the worker has listed them. */
    private BitSet missing;

    private PostCopyMemory(Path directory, ResolvedSpec vm) throws IOException {
        this.directory = directory;
        pages = Math.toIntExact(((long) vm.mappedMib() << 20) >> DirtyBitmap.PAGE_SHIFT);
        piecePages = piecePages(vm);
        wanted = new WantedPieces(directory);
        if (!Files.isRegularFile(file(directory), LinkOption.NOFOLLOW_LINKS)) {
            throw new IOException(file(directory) + " is not a regular file");
        }
        marks = new PieceMarks(LazyFile.here(file(directory)), shift(vm), shift(vm));
        try {
            data = NativeFile.openWrite(file(directory));
        } catch (IOException e) {
            marks.close();
            throw e;
        }
    }

    public static PostCopyMemory open(Path directory, ResolvedSpec vm) throws IOException {
        return new PostCopyMemory(directory, vm);
    }

    private static Path file(Path directory) {
        return directory.resolve(CreateMachine.POST_COPY_MEMORY);
    }

    private static int shift(ResolvedSpec vm) {
        return PieceMarks.shiftFor((long) vm.memoryMib() << 20);
    }

    /** Returns the unit in which the guest waits for pages. The first piece must arrive before the pause. */
    public static int piecePages(ResolvedSpec vm) {
        return 1 << (shift(vm) - DirtyBitmap.PAGE_SHIFT);
    }

    /**
     * Creates the files, and returns the one that the machine maps.
     *
     * @param base the initial content; null for zeros
     */
    public static String create(Path directory, ResolvedSpec vm, Path base) throws IOException {
        requirePossible(directory, vm);
        delete(directory);
        try (NativeFile memory = NativeFile.create(file(directory))) {
            memory.truncate((long) vm.mappedMib() << 20);
            if (base != null) {
                copyData(base, memory);
            }
        }
        PieceMarks.create(LazyFile.here(file(directory)), shift(vm), piece -> piece == 0);
        Files.write(LazyFile.wanted(directory), new byte[0]);
        return file(directory).toString();
    }

    private static void requirePossible(Path directory, ResolvedSpec vm) throws IOException {
        long missing = FreeSpaceReserve.missing(directory, (long) vm.memoryMib() << 20);
        String obstacle = !LazyRam.isPossible()
                ? "its node cannot open /dev/userfaultfd"
                : Keyring.of(directory).isPresent()
                        ? "it is encrypted, and post-copy would write the guest's memory to its disk"
                        : missing > 0 ? "its disk needs " + ((missing >> 20) + 1) + " MiB more free space" : null;
        if (obstacle != null) {
            throw new IOException("the host cannot receive a VM by post-copy: " + obstacle + ". Omit --post-copy");
        }
    }

    private static void copyData(Path base, NativeFile memory) throws IOException {
        try (NativeFile from = NativeFile.openRead(base);
                MappedMemory content = from.map(false)) {
            long end = Math.min(from.size(), memory.size());
            for (long at = from.nextData(0); at < end; at = from.nextData(at)) {
                long length = Math.min(from.nextHole(at), end) - at;
                memory.write(at, content.address() + at, length);
                at += length;
            }
        }
    }

    /** Returns whether the VM in that directory has pages that only the source of its migration can provide. */
    public static boolean isIncomplete(Path directory) {
        return Files.exists(file(directory)) && SavedMemories.isLazy(directory);
    }

    /** Deletes the files of a VM that has no machine. */
    public static void delete(Path directory) throws IOException {
        if (isIncomplete(directory)) {
            Files.delete(LazyFile.wanted(directory));
        }
        LazyFile.delete(file(directory));
        Files.deleteIfExists(directory.resolve(CreateMachine.DEFERRED_PAGES));
    }

    public int pages() {
        return pages;
    }

    /** Returns whether the worker has listed the missing pages. Releases the pieces that have none. */
    public boolean isListed() throws IOException {
        Path list = directory.resolve(CreateMachine.DEFERRED_PAGES);
        if (missing == null && Files.isRegularFile(list, LinkOption.NOFOLLOW_LINKS)) {
            BitSet listed;
            try (InputStream in = Files.newInputStream(list, LinkOption.NOFOLLOW_LINKS)) {
                listed = BitSet.valueOf(in.readNBytes(pages / Byte.SIZE));
            }
            BitSet complete = new BitSet();
            BitSet lacking = marks.lacking();
            for (int piece = 0; piece < PieceMarks.MAX_PIECES; piece++) {
                if (!lacking.get(piece)) {
                    listed.clear(start(piece), start(piece + 1)); // An earlier node process has fetched it.
                }
                complete.set(piece, listed.get(start(piece), start(piece + 1)).isEmpty());
            }
            for (int first = complete.nextSetBit(0); first >= 0; first = complete.nextSetBit(first)) {
                int end = complete.nextClearBit(first);
                marks.markPresent(first, end);
                first = end;
            }
            missing = listed;
        }
        return missing != null;
    }

    /** Returns a piece's first page, which is the end of the piece before it. */
    public int start(int piece) {
        return piece >= PieceMarks.MAX_PIECES ? pages : (int) Math.min(pages, (long) piece * piecePages);
    }

    public int pieceOf(int page) {
        return Math.min(PieceMarks.MAX_PIECES - 1, page / piecePages);
    }

    /** Returns a copy of the set of missing pages. */
    public BitSet missing() {
        return (BitSet) missing.clone();
    }

    /** Returns the pieces for which the guest has started to wait since the last call. */
    public int[] newlyWanted() {
        return wanted.readNew();
    }

    public boolean isPresent(int piece) {
        return missing.get(start(piece), start(piece + 1)).isEmpty();
    }

    /** Stores a page, and returns whether it was missing. The guest may already use any other. */
    public boolean put(int page, long address) throws IOException {
        if (missing == null || !missing.get(page)) {
            return false;
        }
        data.write((long) page << DirtyBitmap.PAGE_SHIFT, address, DirtyBitmap.PAGE_SIZE);
        int piece = pieceOf(page);
        if (missing.previousSetBit(start(piece + 1) - 1) == page && missing.nextSetBit(start(piece)) == page) {
            marks.markPresent(piece, piece + 1);
        }
        missing.clear(page);
        return true;
    }

    /** Ends the lazy loading, once no page is missing. */
    public void complete() throws IOException {
        marks.markComplete();
        Files.deleteIfExists(LazyFile.wanted(directory));
        Files.deleteIfExists(directory.resolve(CreateMachine.DEFERRED_PAGES));
    }

    @Override
    public void close() throws IOException {
        try (marks) {
            data.close();
        }
    }
}

package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.memory.GuestMemory;
import java.util.Comparator;
import java.util.List;

/**
 * The validated segments of a Multiboot kernel and their load addresses. All segments lie within the file, load between
 * 1 MiB and 4 GiB, and do not overlap. One of them contains the entry point.
 */
final class MultibootImage {
    private static final long END = 1L << 32;

    private final BootFile file;
    private final List<Piece> pieces;
    private final long entry;

    /**
     * One loadable segment of a Multiboot kernel.
     *
     * @param address guest-physical address
     * @param fileBytes bytes read from the file; the rest of {@code memoryBytes} is zero
     */
    record Piece(long address, long fileOffset, long fileBytes, long memoryBytes) {
        long end() {
            return address + memoryBytes;
        }

        boolean holds(long at) {
            return at >= address && at < end();
        }
    }

    /**
     * Validates the segments.
     *
     * @throws BootException if they cannot be loaded
     */
    MultibootImage(BootFile file, List<Piece> unsorted, long entry) {
        this.file = file;
        this.entry = entry;
        pieces = unsorted.stream()
                .sorted(Comparator.comparingLong(Piece::address))
                .toList();
        check(!pieces.isEmpty(), file, "has no loadable segment");
        long previous = Elf64.LOAD_START;
        for (Piece piece : pieces) {
            check(
                    file.contains(piece.fileOffset(), piece.fileBytes()),
                    file,
                    "has a segment that is outside the file: it is truncated or damaged. Download or copy it again.");
            check(
                    piece.memoryBytes() >= piece.fileBytes(),
                    file,
                    "has a segment that is larger in the file than in memory");
            check(
                    piece.address() >= Elf64.LOAD_START && piece.memoryBytes() <= END - piece.address(),
                    file,
                    "has a segment that loads at 0x" + Long.toHexString(piece.address())
                            + ", but kernels must load at 0x" + Long.toHexString(Elf64.LOAD_START)
                            + " or above and end below 4 GiB");
            check(piece.address() >= previous, file, "has segments that overlap in memory");
            previous = piece.end();
        }
        check(
                pieces.stream().anyMatch(piece -> piece.holds(entry)),
                file,
                "has its entry 0x" + Long.toHexString(entry) + " outside every loaded segment");
    }

    static void check(boolean ok, BootFile file, String what) {
        if (!ok) {
            throw new BootException(file.name() + " " + what);
        }
    }

    List<Piece> pieces() {
        return pieces;
    }

    long start() {
        return pieces.get(0).address();
    }

    long end() {
        return pieces.get(pieces.size() - 1).end();
    }

    /** Returns the entry point. */
    long entry() {
        return entry;
    }

    /** Returns a copy with a different entry point. */
    MultibootImage enteredAt(long address) {
        return new MultibootImage(file, pieces, address);
    }

    /** Returns a copy with all addresses shifted by {@code bytes}. */
    MultibootImage movedBy(long bytes) {
        List<Piece> moved = pieces.stream()
                .map(piece ->
                        new Piece(piece.address() + bytes, piece.fileOffset(), piece.fileBytes(), piece.memoryBytes()))
                .toList();
        return new MultibootImage(file, moved, entry + bytes);
    }

    /** Copies the image to guest RAM, which must be zeroed. */
    void copyTo(GuestMemory memory) {
        for (Piece piece : pieces) {
            file.copyTo(memory, piece.address(), piece.fileOffset(), piece.fileBytes());
        }
    }
}

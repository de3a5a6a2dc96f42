package dev.stardust.hypervisor.memory;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The host memory usage of a process, read from proc(5). Shared pages are divided among the processes that map them
 * (proportional set size, PSS), so values can be summed over processes. The kernel scans every page for this, which
 * takes a few milliseconds per GiB.
 *
 * @param guestBytes memory used for the RAM of any guest
 * @param otherBytes all other memory
 */
public record ProcessMemory(long guestBytes, long otherBytes) {
    /** Zero usage. */
    public static final ProcessMemory NONE = new ProcessMemory(0, 0);

    /** The mapping name of RAM from {@link GuestMemory#create}. */
    private static final String GUEST = "/memfd:" + GuestMemory.FILE_NAME;

    /** The suffix of the memory files of bases. */
    private static final String BASE = ".mem";

    private static final String SHARE = "Pss:";

    /** More than a legitimate process has. The limit protects against a compromised QEMU that creates many mappings. */
    private static final int MAX_MAPPINGS = 20_000;

    /** Receives the start address, name and proportional set size of each memory mapping. */
    @FunctionalInterface
    private interface Visitor {
        void visit(long begin, String name, long bytes);
    }

    /** Measures a process. This process needs permission to inspect it. */
    public static ProcessMemory of(long pid) throws IOException {
        long[] bytes = new long[2];
        visit(Long.toString(pid), (begin, name, share) -> bytes[isGuest(name) ? 0 : 1] += share);
        return new ProcessMemory(bytes[0], bytes[1]);
    }

    /** Measures a process, or returns {@link #NONE} if it has exited or forbids inspection, as passt does. */
    public static ProcessMemory orNone(long pid) {
        try {
            return of(pid);
        } catch (IOException e) {
            return NONE;
        }
    }

    /** Returns the bytes of host memory that one guest's RAM uses in this process. */
    public static long here(GuestMemory guest) throws IOException {
        return ofSelf(guest).guestBytes();
    }

    /** Measures this process in one scan, but counts the RAM of only one guest. Internal: not part of the supported API. */
    public static ProcessMemory ofSelf(GuestMemory guest) throws IOException {
        long[] bytes = new long[2];
        List<MemoryBlock> blocks = guest.blocks();
        visit("self", (begin, name, share) -> {
            bytes[1] += isGuest(name) ? 0 : share;
            for (MemoryBlock block : blocks) {
                bytes[0] += begin >= block.address() && begin < block.address() + block.sizeBytes() ? share : 0;
            }
        });
        return new ProcessMemory(bytes[0], bytes[1]);
    }

    public ProcessMemory plus(ProcessMemory other) {
        return new ProcessMemory(guestBytes + other.guestBytes, otherBytes + other.otherBytes);
    }

    private static boolean isGuest(String name) {
        return name.startsWith(GUEST)
                || name.endsWith(BASE)
                || name.endsWith(BASE + ".arriving")
                || name.endsWith(BASE + " (deleted)");
    }

    /**
     * Parses smaps. Each mapping has a line {@code begin-end rights offset device inode name}, followed by detail lines
     * such as {@code Pss: 4 kB}.
     */
    private static void visit(String process, Visitor visitor) throws IOException {
        // Names may hold any bytes.
        try (BufferedReader lines =
                Files.newBufferedReader(Path.of("/proc", process, "smaps"), StandardCharsets.ISO_8859_1)) {
            long begin = 0;
            String name = "";
            int mappings = 0;
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                if (line.startsWith(SHARE)) {
                    visitor.visit(begin, name, kib(line) << 10);
                } else if (!Character.isUpperCase(line.charAt(0))) {
                    if (++mappings > MAX_MAPPINGS) {
                        return;
                    }
                    begin = Long.parseUnsignedLong(line, 0, line.indexOf('-'), 16);
                    int path = line.indexOf('/');
                    name = path < 0 ? "" : line.substring(path);
                }
            }
        }
    }

    private static long kib(String line) {
        return Long.parseLong(
                line.substring(SHARE.length(), line.lastIndexOf(' ')).strip());
    }
}

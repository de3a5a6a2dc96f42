package dev.stardust.hypervisor.memory;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * What a process takes of this host's memory, by proc(5). A page that several processes have is divided among them (PSS), so
 * that sums over processes are true. The kernel looks at every page for it: some ms for each GiB.
 *
 * @param guestBytes RAM of guests, whichever of them it is
 * @param otherBytes all else
 */
public record ProcessMemory(long guestBytes, long otherBytes) {
    /** None at all. */
    public static final ProcessMemory NONE = new ProcessMemory(0, 0);

    /** How the kernel names what {@link GuestMemory#create} makes. */
    private static final String GUEST = "/memfd:" + GuestMemory.FILE_NAME;

    /** How files end that guests' RAM starts as. */
    private static final String BASE = ".mem";

    private static final String SHARE = "Pss:";

    /** More than any process of ours has; a guest that took its QEMU over could make many. */
    private static final int MAX_MAPPINGS = 20_000;

    /** Begin and name of each mapping, and its share. */
    @FunctionalInterface
    private interface Visitor {
        void visit(long begin, String name, long bytes);
    }

    /** Of a process that this one may look into. */
    public static ProcessMemory of(long pid) throws IOException {
        long[] bytes = new long[2];
        visit(Long.toString(pid), (begin, name, share) -> bytes[isGuest(name) ? 0 : 1] += share);
        return new ProcessMemory(bytes[0], bytes[1]);
    }

    /** Nothing of a process that has ended, or lets nobody look into it, as passt does. */
    public static ProcessMemory orNone(long pid) {
        try {
            return of(pid);
        } catch (IOException e) {
            return NONE;
        }
    }

    /** What one guest's RAM takes in this process. */
    public static long here(GuestMemory guest) throws IOException {
        long[] bytes = new long[1];
        long end = guest.address() + guest.sizeBytes();
        visit("self", (begin, name, share) -> bytes[0] += begin >= guest.address() && begin < end ? share : 0);
        return bytes[0];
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

    /** A mapping's line is {@code begin-end rights offset device inode name}; lines about it follow, {@code Pss: 4 kB} among them. */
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

package dev.stardust.hypervisor.memory;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * One memory mapping of a process, from {@code /proc/PID/smaps}. Sizes are in bytes.
 *
 * @param name the path of the mapped file, or empty
 * @param proportional the resident bytes, with each page divided among its users (PSS)
 * @param anonymous the resident bytes that belong to no file, including copies of a file's pages
 * @param merged the anonymous bytes that KSM has merged
 * @param readOnlyShared whether this may be a file of an image, whose name can imitate that of guest RAM
 */
public record Mapping(
        long begin,
        String name,
        long resident,
        long proportional,
        long anonymous,
        long merged,
        boolean readOnlyShared) {
    /**
     * Protects against a compromised QEMU that creates many mappings. The DAX windows of a legitimate process have up to
     * half as many; see {@code LayerSharing}.
     */
    private static final int MAX_MAPPINGS = 100_000;

    /** Reads the mappings of a pid or of "self" that have resident pages. Takes a few milliseconds per GiB. */
    public static List<Mapping> of(String process) throws IOException {
        try (InputStream in = Files.newInputStream(Path.of("/proc", process, "smaps"))) {
            return parse(new MapsReader(in));
        }
    }

    /** Each mapping has a line {@code begin-end rights offset device inode name}, its sizes, and its flags. */
    static List<Mapping> parse(MapsReader lines) throws IOException {
        List<Mapping> all = new ArrayList<>();
        for (int count = 0; count < MAX_MAPPINGS; count++) {
            String header = lines.readLine();
            if (header == null) {
                break;
            }
            Mapping mapping = parse(header, lines);
            if (mapping.resident > 0) {
                all.add(mapping);
            }
        }
        return all;
    }

    private static Mapping parse(String header, MapsReader lines) throws IOException {
        long resident = 0;
        long proportional = 0;
        long anonymous = 0;
        long sharedDirty = 0;
        long merged = -1;
        String line = lines.readLine();
        for (; line != null && !line.startsWith("VmFlags:"); line = lines.readLine()) {
            resident = bytes(line, "Rss:", resident);
            proportional = bytes(line, "Pss:", proportional);
            anonymous = bytes(line, "Anonymous:", anonymous);
            sharedDirty = bytes(line, "Shared_Dirty:", sharedDirty);
            merged = bytes(line, "KSM:", merged);
        }
        if (merged < 0) {
            // Linux before 6.6 does not list merged pages.
            merged = line != null && line.contains(" mg") ? Math.min(anonymous, sharedDirty) : 0;
        }
        int path = header.indexOf('/');
        return new Mapping(
                Long.parseUnsignedLong(header, 0, header.indexOf('-'), 16),
                path < 0 ? "" : header.substring(path),
                resident,
                proportional,
                anonymous,
                merged,
                MapsReader.isReadOnlyShared(header));
    }

    private static long bytes(String line, String field, long otherwise) {
        return line.startsWith(field)
                ? Long.parseLong(line.substring(field.length(), line.lastIndexOf(' '))
                                .strip())
                        << 10
                : otherwise;
    }

    /** Returns whether this maps the memory file (memfd) of a guest. */
    public boolean isGuestFile() {
        return !readOnlyShared && name.startsWith("/memfd:" + GuestMemory.FILE_NAME);
    }
}

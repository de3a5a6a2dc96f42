package dev.stardust.chaos.bench.vmm;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The memory use of a process, read from {@code /proc/PID/smaps}. Shared pages count proportionally (PSS).
 *
 * @param pssKib the total
 * @param selectedKib the part of the total in the mappings that the caller selected
 */
public record Smaps(long pssKib, long selectedKib) {
    static final Smaps NONE = new Smaps(0, 0);

    /** A mapping's first line: from, to, permissions, offset, device, inode, and a name if there is one. */
    private static final Pattern MAPPING =
            Pattern.compile("([0-9a-f]+)-([0-9a-f]+) ([-rwxps]{4}) [0-9a-f]+ \\S+ \\d+(?: +(.*))?");

    private static final Pattern PSS = Pattern.compile("Pss: +(\\d+) kB");

    /**
     * A memory mapping.
     *
     * @param name the mapped file, or empty for an anonymous mapping
     */
    public record Mapping(long sizeBytes, String name, boolean executable) {}

    /** Reads the memory use of a running process. */
    public static Smaps of(long pid, Predicate<Mapping> select) throws IOException {
        try (Stream<String> lines = Files.lines(Path.of("/proc/" + pid + "/smaps"))) {
            return parse(lines, select);
        }
    }

    static Smaps parse(Stream<String> lines, Predicate<Mapping> select) {
        long[] kib = new long[2];
        boolean[] selected = new boolean[1];
        lines.forEach(line -> {
            Matcher mapping = MAPPING.matcher(line);
            Matcher pss = PSS.matcher(line);
            if (mapping.matches()) {
                long size = Long.parseUnsignedLong(mapping.group(2), 16) - Long.parseUnsignedLong(mapping.group(1), 16);
                selected[0] = select.test(new Mapping(
                        size,
                        mapping.group(4) == null ? "" : mapping.group(4),
                        mapping.group(3).contains("x")));
            } else if (pss.matches()) {
                kib[0] += Long.parseLong(pss.group(1));
                kib[1] += selected[0] ? Long.parseLong(pss.group(1)) : 0;
            }
        });
        return new Smaps(kib[0], kib[1]);
    }

    Smaps plus(Smaps other) {
        return new Smaps(pssKib + other.pssKib, selectedKib + other.selectedKib);
    }
}
